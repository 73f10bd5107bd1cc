package pipeline

import (
	"context"
	"errors"
	"fmt"
	"time"

	"sekali/bench/internal/suite"
)

// The units of the figures.
const (
	perSecond     = "payments/s"
	nodesCPU      = "nodes' CPU, µs a payment"
	workerCPU     = "worker's CPU, µs a payment"
	nodeMemory    = "largest node, MiB"
	workerMemory  = "worker, MiB"
	compilerCores = "cores in the JIT compiler"
)

// turn is one measurement of a side.
type turn struct {
	load
	side   string
	length time.Duration
	note   func(unit string, value float64)
}

// observe measures a pipeline after it has run for a third of that time.
func (t turn) observe(ctx context.Context, p *pipeline) error {
	if err := p.pass(ctx, t.length/3); err != nil {
		return err
	}

	p.audit.takeWaits()
	before, errBefore := p.usage()
	if err := p.pass(ctx, t.length); err != nil {
		return err
	}
	after, errAfter := p.usage()
	waits := p.audit.takeWaits()
	if err := errors.Join(errBefore, errAfter); err != nil {
		return err
	}

	seconds, booked := after.at.Sub(before.at).Seconds(), float64(after.booked-before.booked)
	if booked == 0 {
		return fmt.Errorf("no payment was booked in %v", t.length)
	}

	t.note(perSecond, booked/seconds)
	if t.rate > 0 { // otherwise a wait only tells the size of the backlog
		t.note("p50, ms", waits.ms(50))
		t.note("p99, ms", waits.ms(99))
	}
	t.note(nodesCPU, 1e6*(after.nodes-before.nodes)/booked)
	t.note(workerCPU, 1e6*(after.worker-before.worker)/booked)
	t.note(nodeMemory, after.nodeMiB)
	t.note(workerMemory, after.workerMiB)
	if isKafka(t.side) {
		t.note(compilerCores, (after.compilers-before.compilers)/seconds)
	}
	return nil
}

// usage is what a pipeline has done and used until a time.
type usage struct {
	at                       time.Time
	booked                   int64
	nodes, compilers, worker float64 // CPU seconds; those of the nodes are without their JIT compilers
	nodeMiB, workerMiB       float64 // anonymous and resident, of the largest node and of the worker
}

func (p *pipeline) usage() (u usage, err error) {
	u = usage{compilers: p.CompilerSeconds(), at: time.Now(), booked: p.audit.booked.Load()}
	u.nodes = -u.compilers

	for _, n := range p.Nodes {
		seconds, mib, err := usageOf(n.PID())
		if err != nil {
			return u, fmt.Errorf("node %d: %w", n.ID, err)
		}
		u.nodes += seconds
		u.nodeMiB = max(u.nodeMiB, mib)
	}

	u.worker, u.workerMiB, err = usageOf(p.billing.PID())
	return u, err
}

func usageOf(pid int) (cpuSeconds, mib float64, _ error) {
	cpuSeconds, errCPU := suite.CPUSeconds(pid)
	status, errStatus := suite.Status(pid)
	return cpuSeconds, float64(status.RssAnon) / (1 << 20), errors.Join(errCPU, errStatus)
}
