package loadgen

import (
	"context"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"iter"
	"math/rand/v2"
	"os"
	"sync"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/internal/vfs"
)

// benchLimits say when the turns of a run are due, and when there are no more.
type benchLimits struct {
	of       string        // what a turn is
	turns    int64         // of all clients; 0: no limit
	duration time.Duration // 0: no limit
	clients  int
	rate     float64 // turns a second of all clients; 0: each when the one before is taken
	bytes    int64   // of a turn
	warmUp   time.Duration
	sleepMin time.Duration // the turns that fall due within one sleep are taken together, which saves CPU time
}

// total is how many bytes the run will write, -1 if that cannot be told.
func (l benchLimits) total() int64 {
	switch {
	case l.turns > 0:
		return l.turns * l.bytes
	case l.rate > 0:
		return int64(l.duration.Seconds()*l.rate) * l.bytes
	}
	return -1
}

// due are the times of one client's turns. With a rate they do not depend on how fast turns are taken: one that comes
// late keeps the time at which it was due.
func (l benchLimits) due(ctx context.Context, began time.Time, client int) iter.Seq[time.Time] {
	last := int64(1<<63 - 1)
	if l.turns > 0 {
		last = l.turns
	}
	return func(yield func(time.Time) bool) {
		for n := int64(client); n < last; n += int64(l.clients) {
			at := time.Now()
			if l.rate > 0 {
				at = began.Add(time.Duration(float64(n) / l.rate * float64(time.Second)))
			}
			if l.sleepMin > 0 && time.Until(at) > 0 {
				time.Sleep(max(time.Until(at), l.sleepMin))
			}
			if l.duration > 0 && at.Sub(began) >= l.duration || !WaitFor(ctx, at) || !yield(at) {
				return
			}
		}
	}
}

// WaitFor sleeps until a time, and tells whether the context still holds.
func WaitFor(ctx context.Context, at time.Time) bool {
	const rest = 2 * time.Millisecond
	if d := time.Until(at) - rest; d > 0 {
		select {
		case <-time.After(d):
		case <-ctx.Done():
		}
	}
	// Timers of an idle Go process may be a millisecond late, which would count as the broker's latency.
	for d := time.Until(at); d > 0 && ctx.Err() == nil; d = time.Until(at) {
		vfs.Nap(d)
	}
	return ctx.Err() == nil
}

// benchClient is one client of a run, with what it has done. Its load owns the fields; any goroutine may call done.
type benchClient struct {
	*kgo.Client
	number int
	fail   context.CancelCauseFunc // ends the run
	close  func()                  // the client, any number of times
	values []byte                  // of records, cut from here; shared, never changed
	size   int
	at     int
	spread int32 // Options.Spread

	from, to  map[int32]int64 // offsets to read between
	partition int32
	began     time.Time
	mark      []byte // how the keys of its own records begin

	mu      sync.Mutex
	latency *hdrhistogram.Histogram // microseconds from when a turn was due until it was done
	records int64
	bytes   int64
	last    time.Time
}

// benchText is how many bytes of values differ from each other: more than go into one batch.
const benchText = 4 << 20

// benchLatencyMax is the longest time a histogram tells apart from longer ones.
const benchLatencyMax = 10 * time.Minute

// benchValues is text that shrinks to about half when compressed, for values of so many bytes.
func benchValues(size int, repetitive bool) []byte {
	b := make([]byte, (benchText+size+1)/2)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b) // it always fills b
	for i := 0; repetitive && i+64 <= len(b); i += 64 {
		clear(b[i : i+32])
	}
	return hex.AppendEncode(nil, b)
}

func newBenchClient(cl *kgo.Client, number, size int, values []byte) *benchClient {
	x := &benchClient{Client: cl, number: number, size: size, began: time.Now(), values: values,
		close: sync.OnceFunc(cl.Close), mark: binary.BigEndian.AppendUint64(nil, rand.Uint64())}
	x.reset()
	return x
}

func (x *benchClient) reset() {
	x.latency, x.records, x.bytes = hdrhistogram.New(1, benchLatencyMax.Microseconds(), 3), 0, 0
}

// record is the next to be written.
func (x *benchClient) record() *kgo.Record {
	x.at = (x.at + x.size) % benchText
	r := &kgo.Record{Value: x.values[x.at : x.at+x.size]}
	if x.spread > 0 {
		r.Partition = rand.Int32N(x.spread)
	}
	return r
}

// write fills records with the next ones, sends them and waits for their acknowledgement.
func (x *benchClient) write(ctx context.Context, records []*kgo.Record) error {
	for i := range records {
		records[i] = x.record()
	}
	return x.ProduceSync(ctx, records...).FirstErr()
}

// done counts a turn.
func (x *benchClient) done(due time.Time, records, bytes int) {
	now := time.Now()
	x.mu.Lock()
	defer x.mu.Unlock()
	_ = x.latency.RecordValue(min(now.Sub(due), benchLatencyMax).Microseconds()) // it is in range
	x.records += int64(records)
	x.bytes += int64(bytes)
	x.last = now
}

func (x *benchClient) written() int64 {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.bytes
}

// measure opens the clients of a load, lets them work side by side and tells what they did.
func (f *Options) measure(ctx context.Context, l benchLimits, load benchLoad) (*Result, error) {
	var all []*benchClient
	values := benchValues(f.Size, f.Repetitive)
	for i := range f.Clients {
		// With the usual age a client that has to look for its broker again may wait for itself, up to five seconds.
		opts := append(load.options(), kgo.MetadataMinAge(100*time.Millisecond),
			kgo.DefaultProduceTopic(f.Topic), kgo.ProducerBatchCompression(f.Compression))
		if f.Spread > 0 {
			opts = append(opts, kgo.RecordPartitioner(kgo.ManualPartitioner()))
		}
		cl, err := f.NewClient(opts...)
		if err != nil {
			return nil, err
		}
		x := newBenchClient(cl, i, f.Size, values)
		x.spread = f.Spread
		defer x.close()
		all = append(all, x)
	}
	open := func(ctx context.Context, x *benchClient, _ iter.Seq[time.Time]) error { return load.open(ctx, x) }
	if err := f.together(ctx, all, l, func(int64) {}, open); err != nil {
		return nil, err
	}
	if l.warmUp > 0 {
		for _, x := range all {
			x.reset()
		}
		warm := l
		warm.turns, warm.duration = 0, l.warmUp
		if err := f.together(ctx, all, warm, func(int64) {}, load.work); err != nil {
			return nil, err
		}
	}
	warmUp := percentiles(latenciesOf(all))
	for _, x := range all {
		x.reset()
	}
	before, err := lookAt(os.Getpid(), f.ServerPID)
	if err != nil {
		return nil, err
	}
	began := time.Now()
	add, end := f.Progress(l.of, l.total())
	err = f.together(ctx, all, l, add, load.work)
	end()
	if err != nil {
		return nil, err
	}
	after, err := lookAt(os.Getpid(), f.ServerPID)
	if err != nil {
		return nil, err
	}
	r, err := newBenchResult(l.of, began, all, before, after)
	if err == nil {
		r.WarmUp = warmUp
	}
	return r, err
}

// together lets each client do its work, and returns when all are through. The first that fails ends it for all, and
// so does a broker that answers nothing for the time that --timeout allows.
func (f *Options) together(ctx context.Context, all []*benchClient, l benchLimits, add func(int64),
	work func(context.Context, *benchClient, iter.Seq[time.Time]) error) error {
	// What is under way when the turns are interrupted still comes to its end.
	run, fail := context.WithCancelCause(context.WithoutCancel(ctx))
	defer fail(nil)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(run, cancel)()
	began, ended := time.Now(), make(chan struct{})
	var working sync.WaitGroup
	for i, x := range all {
		x.fail = fail
		// No context takes back an idempotent batch that was sent: without its broker it is repeated for ever.
		defer context.AfterFunc(run, x.close)()
		working.Go(func() {
			if err := work(run, x, l.due(ctx, began, i)); err != nil {
				fail(err)
			}
		})
	}
	go func() {
		working.Wait()
		close(ended)
	}()
	patience := f.Timeout
	if l.rate > 0 {
		patience += time.Duration(float64(time.Second) / l.rate)
	}
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for seen, moved := int64(0), began; ; {
		select {
		case <-ended:
			return context.Cause(run)
		case now := <-tick.C:
			sum := int64(0)
			for _, x := range all {
				sum += x.written()
			}
			if sum != seen {
				add(sum - seen)
				seen, moved = sum, now
			} else if now.Sub(moved) > patience {
				fail(fmt.Errorf("the broker has answered nothing for %v", patience))
			}
		}
	}
}
