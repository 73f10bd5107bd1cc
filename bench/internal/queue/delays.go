package queue

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"sekali"
	"sekali/bench/goal"
	"sekali/bench/internal/suite"
	"sekali/internal/localcluster"
	"sekali/internal/share"
)

const (
	delayQueue  = "q"
	timedPerSec = 1000 // records that become due while lateness is measured
)

// site is a node whose queue has one partition.
type site struct {
	*sekali.DB
	node *suite.Brokers
}

// delays compares a node whose queue has delayed records with one that has finished as many. Each record has its own
// time, in no order, which is the most that a queue has to keep.
func (b *bench) delays(ctx context.Context, node *suite.Brokers) (err error) {
	other, err := b.Start(ctx, 1, localcluster.Sekali(b.Sekali))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, other.Close()) }()
	sites := []site{{node: node}, {node: other}}
	for i, from := range []time.Duration{time.Hour, -48 * time.Hour} {
		s, first := &sites[i], time.Now().Add(from).UnixMilli()
		if s.DB, err = sekali.Connect(ctx, s.node.Addrs(), sekali.ConnectOptions{}); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, s.Close()) }()
		if err = errors.Join(s.EnsureTopic(ctx, input, 1, nil),
			s.put(ctx, b.delayed, func(n int64) int64 { return first + n*7_654_321%86_400_000 }),
			s.put(ctx, 1, nil), s.drain(ctx, 1+i*b.delayed, 2000, nil)); err != nil {
			return err
		}
	}
	id := fmt.Sprint(b.delayed, " delayed records")
	var mib [2][]float64
	err = b.compare(id, [2]string{"behind them", "behind none"}, 0.8, func(side int) (float64, error) {
		s := sites[side]
		if err := s.put(ctx, workedRecords, nil); err != nil {
			return 0, err
		}
		return s.timeDrain(ctx, &mib[side])
	})
	least, p99 := make([]float64, b.Rounds), make([]float64, b.Rounds)
	for round := 0; round < b.Rounds && err == nil; round++ {
		mib[0][round] -= mib[1][round]
		least[round], p99[round], err = sites[0].lateness(ctx, b.Turn)
	}
	if err == nil {
		b.results = append(b.results, goal.AtMost(64).Judge(id, "more resident, MiB", mib[0]),
			goal.AtMost(1000).Judge(id, "lateness of others, p99, ms", p99),
			goal.AtLeast(0).Judge(id, "least lateness, ms", []float64{slices.Min(least)}))
	}
	return err
}

// timeDrain finishes workedRecords and returns their rate. It appends the node's resident size to mib.
func (s site) timeDrain(ctx context.Context, mib *[]float64) (float64, error) {
	began := time.Now()
	failed := s.drain(ctx, workedRecords, perTransaction, nil)
	rate := workedRecords / time.Since(began).Seconds()

	status, err := suite.Status(s.node.Nodes[0].PID())
	*mib = append(*mib, float64(status.VmRSS)/(1<<20))
	return rate, errors.Join(failed, err)
}

// put appends records, with the times that due gives them unless it is nil.
func (s site) put(ctx context.Context, records int, due func(n int64) int64) (err error) {
	for n := 0; n < records && err == nil; {
		some := make([]sekali.Record, min(perTransaction, records-n))
		for i := range some {
			if some[i].Value, n = make([]byte, valueBytes), n+1; due != nil {
				some[i].Headers = []sekali.Header{{Name: share.NotBeforeHeader, Value: strconv.AppendInt(nil, due(int64(n)), 10)}}
			}
		}
		_, err = s.Append(ctx, input, some...)
	}
	return err
}

// drain accepts so many records, and shows their headers to see unless it is nil.
func (s site) drain(ctx context.Context, records, atOnce int, see func([]sekali.Header)) error {
	for records > 0 {
		jobs, err := s.Take(ctx, delayQueue, input, sekali.TakeOptions{MaxRecords: atOnce, Wait: time.Minute})
		if len(jobs) == 0 {
			return errors.Join(err, errors.New("the queue delivers nothing"))
		}
		receipts := make([]sekali.Receipt, len(jobs))
		for i, job := range jobs {
			if receipts[i] = job.Receipt; see != nil {
				see(job.Headers)
			}
		}
		if err := s.Accept(ctx, receipts...); err != nil {
			return err
		}
		records -= len(jobs)
	}
	return nil
}

// lateness is in milliseconds, of records that become due over a period.
func (s site) lateness(ctx context.Context, period time.Duration) (least, p99 float64, err error) {
	var all []float64
	records, first := 1+int(period.Seconds()*timedPerSec), time.Now().Add(time.Second).UnixMilli()
	due := func(n int64) int64 { return first + n*7_654_321%(period.Milliseconds()+1) }
	if err = s.put(ctx, records, due); err == nil {
		err = s.drain(ctx, records, perTransaction, func(h []sekali.Header) {
			due, _ := share.ParseNotBefore(h[0].Value) // put has written it
			all = append(all, time.Since(time.UnixMilli(due)).Seconds()*1000)
		})
	}
	if err != nil {
		return 0, 0, err
	}
	slices.Sort(all)
	return all[0], all[len(all)*99/100], nil
}
