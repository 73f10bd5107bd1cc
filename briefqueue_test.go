package sekali_test

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sekali"
	"sekali/internal/broker"
	"sekali/internal/clock"
	"sekali/internal/vfs"
)

// cronJob is a program whose runs take no longer than their work. It has the ordered queue "q" of the topic "jobs".
type cronJob struct {
	*bed
	disk   *vfs.Mem
	server *broker.Server
}

// withCronJob runs a test in a bubble. The program is running, with a job for each value, all with the same key.
func withCronJob(t *testing.T, values []string, test func(*cronJob)) {
	synctest.Test(t, func(t *testing.T) {
		p := &cronJob{bed: &bed{t: t, ctx: t.Context()}, disk: vfs.NewMem()}
		p.start()
		defer time.Sleep(time.Hour) // for the timeouts of killed runs
		defer func() { _ = p.Close() }()

		p.topic("jobs", 1, nil)
		p.is("queue", p.EnsureQueueWith(p.ctx, "q", "jobs", sekali.QueueOptions{
			Ordered: true, PassLetters: true, Settings: map[string]string{"share.delivery.count.limit": "3"},
		}), nil)
		for _, value := range values {
			p.put("jobs", sekali.Record{Key: []byte("k"), Value: []byte(value)})
		}

		test(p)
	})
}

func (p *cronJob) start() {
	config := configOn(p.disk)
	config.Clock = clock.Real()
	for name, value := range map[string]string{
		"offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1", "sekali.wal": "false",
		"transaction.two.phase.commit.enable": "true",
	} {
		p.is(name, config.Set(name, value), nil)
	}

	p.server = p.serve(config)
	synctest.Wait()
}

// restart ends the run cleanly, and begins the next after a pause.
func (p *cronJob) restart(pause time.Duration) {
	p.is("close", p.Close(), nil)
	time.Sleep(pause)
	p.start()
}

// crash kills the run, and begins the next after a pause.
func (p *cronJob) crash(pause time.Duration) {
	p.disk = p.disk.Kill()
	_ = p.server.Abort() // its files are dead
	time.Sleep(pause)
	p.start()
}

// take returns the next job, or nil.
func (p *cronJob) take() *sekali.Delivery {
	taken, err := p.Take(p.ctx, "q", "jobs", sekali.TakeOptions{MaxRecords: 1, Wait: 10 * time.Millisecond})
	p.is("take", err, nil)
	if len(taken) == 0 {
		return nil
	}
	return &taken[0]
}

// runUntilJob restarts the program until it gets a job, and returns it with the time that this has taken.
func (p *cronJob) runUntilJob(next func(time.Duration), pause time.Duration) (*sekali.Delivery, time.Duration) {
	p.t.Helper()
	began := time.Now()
	for range 30 {
		if job := p.take(); job != nil {
			return job, time.Since(began)
		}
		time.Sleep(400 * time.Millisecond)
		next(pause)
	}

	p.t.Fatalf("no job in %v", time.Since(began))
	return nil, 0
}

func (p *cronJob) figures() sekali.QueueInfo {
	info, err := p.DescribeQueue(p.ctx, "q")
	p.is("describe", err, nil)
	return info
}

func TestTheJobOfAKilledRunReturnsInBriefRuns(t *testing.T) {
	for _, name := range []string{"closed", "killed"} {
		t.Run(name, func(t *testing.T) {
			withCronJob(t, []string{"first", "second"}, func(p *cronJob) {
				next := map[string]func(time.Duration){"closed": p.restart, "killed": p.crash}[name]
				lost := p.take()
				p.crash(time.Hour)

				// The lock of 30 s counts from the first start, and the backoff is 5 s and up to a quarter.
				job, after := p.runUntilJob(next, 4*time.Second)
				if string(job.Value) != "first" || job.Count != 2 || after < 35*time.Second || after > 42*time.Second {
					t.Errorf("delivery %d of %q came after %v", job.Count, job.Value, after)
				}

				p.is("the receipt of the killed run", p.Accept(p.ctx, lost.Receipt), sekali.ErrLockLost)
				p.is("accept", p.Accept(p.ctx, job.Receipt), nil)
				if job = p.take(); job == nil || string(job.Value) != "second" {
					t.Errorf("the key goes on with %+v", job)
				}
			})
		})
	}
}

func TestLockAndBackoffEndBetweenTwoRuns(t *testing.T) {
	withCronJob(t, []string{"job"}, func(p *cronJob) {
		p.take()
		p.crash(24 * time.Hour)
		p.restart(24 * time.Hour) // a run that takes no time at all

		if job := p.take(); job == nil || job.Count != 2 {
			t.Errorf("the second day has %+v", job)
		}
	})
}

func TestALockThatIsRenewedOutlivesEveryRestart(t *testing.T) {
	withCronJob(t, []string{"long"}, func(p *cronJob) {
		job := p.take()
		for range 3 {
			p.crash(time.Hour)
			p.restart(20 * time.Second)
			if other := p.take(); other != nil {
				t.Fatalf("delivery %d while the first has its lock", other.Count)
			}
			p.is("renew", p.Renew(p.ctx, job.Receipt), nil)
		}

		// The stored end is no delay, and takes the place of no backoff.
		p.crash(time.Hour)
		p.is("release", p.Release(p.ctx, job.Receipt), nil)
		if _, after := p.runUntilJob(time.Sleep, 0); after < 5*time.Second || after > 7*time.Second {
			t.Errorf("a released job returned after %v", after)
		}
	})
}

func TestAJobThatKillsEveryRunGetsItsLetter(t *testing.T) {
	withCronJob(t, []string{"poison", "next"}, func(p *cronJob) {
		var got []string
		for range 4 {
			job, _ := p.runUntilJob(p.restart, time.Minute)
			got = append(got, string(job.Value))
			p.crash(time.Minute)
		}

		if info := p.figures(); !slices.Equal(got, []string{"poison", "poison", "poison", "next"}) || info.Letters != 1 {
			t.Errorf("the jobs were %q, and left %+v", got, info)
		}
	})
}

func TestAJobThatKillsAKafkaClientWithItsNodeGetsItsLetter(t *testing.T) {
	withCronJob(t, []string{"poison", "next"}, func(p *cronJob) {
		for run := 1; run <= 7; run++ {
			client, err := kgo.NewClient(kgo.Dialer(p.Dial), kgo.ShareGroup("q"), kgo.ConsumeTopics("jobs"))
			p.is("client", err, nil)
			ctx, cancel := context.WithTimeout(p.ctx, time.Minute)
			got := client.PollRecords(ctx, 1).Records()
			cancel()

			if len(got) != 1 || (string(got[0].Value) == "poison") != (run <= 6) {
				t.Errorf("run %d got %v", run, got)
			}
			p.crash(time.Minute)
			client.Close()
		}

		if info := p.figures(); info.Letters != 1 {
			t.Errorf("the runs left %+v", info)
		}
	})
}

func TestTheClaimOfAKilledRunEndsBeforeItsTimeout(t *testing.T) {
	withCronJob(t, []string{"job"}, func(p *cronJob) {
		job := p.take()
		writer, err := p.NewWriter(p.ctx, "w", sekali.WriterOptions{Timeout: 2 * time.Minute})
		p.is("writer", err, nil)
		ctx, cancel := context.WithCancel(p.ctx)
		_ = writer.Transact(ctx, func(tx *sekali.Tx) error {
			p.is("claim", tx.Accept(ctx, job.Receipt), nil)
			p.crash(0)
			cancel()
			return ctx.Err()
		})
		cancel()

		if job, after := p.runUntilJob(p.restart, 20*time.Second); job.Count != 2 || after > 21*time.Second { // one backoff
			t.Errorf("delivery %d came after %v", job.Count, after)
		}
	})
}

func TestABriefRunWritesItsLettersBeforeItEnds(t *testing.T) {
	withCronJob(t, []string{"bad"}, func(p *cronJob) {
		p.is("reject", p.Reject(p.ctx, p.take().Receipt), nil)
		p.is("close", p.Close(), nil)

		names, err := p.disk.ReadDir("/data/dlq.q-0")
		p.is("list", err, nil)
		info, err := p.disk.Stat("/data/dlq.q-0/00000000000000000000.log")
		if err != nil || info.Size == 0 {
			t.Errorf("the dead-letter topic has %q, with %d bytes: %v", names, info.Size, err)
		}
		p.start()
	})
}

func TestBriefRunsLetRetentionHaveTheOriginalOfALetter(t *testing.T) {
	withCronJob(t, []string{"bad"}, func(p *cronJob) {
		p.topic("jobs", 1, map[string]string{"retention.ms": "100"})
		p.is("reject", p.Reject(p.ctx, p.take().Receipt), nil)
		for range 10 {
			time.Sleep(500 * time.Millisecond)
			p.restart(0)
		}

		bounds, err := p.Bounds(p.ctx, "jobs")
		p.is("bounds", err, nil)
		if info := p.figures(); bounds[0].Start.Offset != 1 || info.Letters != 1 || info.Dropped != 0 {
			t.Errorf("the topic has %+v, and the queue %+v", bounds, info)
		}
	})
}
