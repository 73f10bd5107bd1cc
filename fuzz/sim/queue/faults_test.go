package queue

import (
	"bytes"
	"context"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"sekali/internal/backup"
	"sekali/internal/blob"
	"sekali/internal/tier/tierbackup"
	"sekali/internal/vfs"
)

// A fault hits a process, and returns when it is over.
type fault struct {
	name    string
	cluster bool
	hit     func(p *process, lasts time.Duration)
}

var faults = []fault{
	{"kill", false, func(p *process, _ time.Duration) { p.die(false) }},
	{"power cut", false, func(p *process, _ time.Duration) { p.die(true) }},
	{"backup", false, takeBackup},
	{"death in a write", false, func(p *process, d time.Duration) {
		p.changesLeft.Store(int32(1 + p.w.intN(30)))
		sleep(p.ctx, d)
		p.changesLeft.Store(0)
	}},
	{"shutdown", false, shutDown},
	{"slow disk", false, func(p *process, d time.Duration) { hold(&p.slow, d) }},
	{"pause", false, func(p *process, d time.Duration) {
		p.w.faults.Go(func() { isolate(p, d) })
		hold(&p.paused, d)
	}},
	{"failed flush", false, func(p *process, d time.Duration) {
		var remove func()
		p.harm(func(disk *vfs.Mem) { remove = disk.FailSync("", 1+p.w.intN(5), syscall.EIO) })
		sleep(p.ctx, d)
		remove()
	}},
	{"full disk", false, func(p *process, d time.Duration) {
		p.diskFull.Add(1)
		defer p.diskFull.Add(-1)
		p.harm(func(disk *vfs.Mem) { disk.SetCapacity(disk.Used()) })
		time.Sleep(d)
		p.harm(func(disk *vfs.Mem) { disk.SetCapacity(1 << 40) })
	}},
	{"isolation", true, isolate},
	{"broken link", true, func(p *process, d time.Duration) {
		for range 4 {
			p.w.net.Delay(p.id, p.id%3+1, d/8)
			time.Sleep(d / 4)
			p.w.net.Reset(p.id, p.id%3+1)
		}
		p.w.net.Delay(p.id, p.id%3+1, 0)
	}},
	{"power cut of all", true, func(p *process, _ time.Duration) {
		for _, m := range p.w.machines {
			m.current().die(true)
		}
	}},
}

func (m *machine) harm(change func(*vfs.Mem)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.proc.harmed.Store(true)
	change(m.disk)
}

func shutDown(p *process, _ time.Duration) {
	select {
	case p.stop <- struct{}{}:
		<-p.ctx.Done()
	default:
	}
}

func hold(fault *atomic.Int32, d time.Duration) {
	fault.Add(1)
	time.Sleep(d)
	fault.Add(-1)
}

// isolate cuts a node off from its peers and the metadata. Its clients still reach it.
func isolate(p *process, d time.Duration) {
	if net := p.w.net; net != nil {
		p.harmed.Store(true)
		net.Isolate(p.id)
		hold(&p.cutOff, d)
		net.HealAll()
	}
}

// takeBackup copies the node or the cluster while it works, and restores the copy onto a new disk.
func takeBackup(p *process, d time.Duration) {
	s := p.server.Load()
	if s == nil {
		return
	}
	if net := p.w.net; net != nil { // the nodes take their parts of the image at different times
		net.Delay(p.id, p.id%3+1, d/16)
		defer net.Delay(p.id, p.id%3+1, 0)
	}
	var archive bytes.Buffer
	err := p.call(func(ctx context.Context) error {
		image, err := s.Image(ctx)
		if err != nil {
			return err
		}
		defer image.Close()
		return backup.Send(&archive, image, time.Now().Format(time.RFC3339))
	})
	if p.w.tracef("backup: %v", err); err != nil {
		return
	}
	disk, ignore := vfs.NewMem(), func(int64) {}
	_, err = backup.Receive(&archive, disk, "/backup", 0, ignore)
	p.w.must(err)
	_, err = tierbackup.Restore(p.w.ctx, tierbackup.Options{
		From: backup.Location{Bucket: blob.NewDir(disk, "/backup"), Serial: true},
		FS:   disk, Dir: dataDir, Now: time.Now().UnixMilli(), VerifyFirst: true,
	})
	p.w.must(err)
	p.w.restored.Store(disk)
}

type step struct {
	fault
	node        int
	wait, lasts time.Duration
}

// drawScript begins with the seed's own fault, so that few seeds cover all of them.
func (r *run) drawScript(seed uint64, nodes int) (script []step) {
	first := slices.IndexFunc(faults, func(f fault) bool { return f.name == *faultFlag })
	if first < 0 {
		first = int(seed % uint64(len(faults)))
	}
	for f, n := faults[first], 2+r.intN(3); len(script) < n; f = faults[r.intN(len(faults))] {
		if nodes > 1 || !f.cluster {
			script = append(script, step{f, r.intN(nodes), 100*ms + r.upTo(2500*ms), r.upTo(4 * time.Second)})
		}
	}
	return script
}

func (w *world) inject(s step) {
	w.tracef("FAULT %s on node %d for %v", s.name, s.node+1, s.lasts)
	w.count("fault: " + s.name)
	w.faults.Go(func() { s.hit(w.machines[s.node].current(), s.lasts) })
}
