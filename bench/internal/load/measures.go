package load

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/bench/internal/suite"
	"sekali/bench/shape"
	"sekali/internal/loadgen"
)

// The units that ratios and the plot refer to.
const (
	perSecond     = "records/s"
	consumed      = "records/s consumed"
	p50           = "ms at p50"
	p99           = "ms at p99"
	earlyP99      = "ms at p99 in the lead-in"
	cores         = "cores"
	compilerCores = "cores in the JIT compiler"
	cpuPerGB      = "CPU s a GB"
	ownMemory     = "MiB without files"
	bareFlush     = "ms at most of a bare flush"
	warmRead      = "records/s consumed from the page cache"
	idleOwn       = "MiB idle, without files"
	peak          = "MiB at the peak"
	startLoaded   = "s to start, killed after the load"
	startEmpty    = "s to start, killed with an empty ring"
)

const (
	diskBytesMax        = 17e9     // of one run on all nodes; a run that has written so much ends early
	fewQuiet, manyQuiet = 10, 5000 // partitions
)

// run is one turn of a side in a row.
type run struct {
	row
	*broker
	side   string
	topic  string // of the load; "": a new one
	length time.Duration
	note   func(unit string, value float64)
	begin  func() // if not nil, it is called at the end of the lead-in

	delivered func() int64 // if not nil, it counts what a consumer beside the load has read since begin
}

// scale is the share of a full turn that the run has. Lead-ins and fixed amounts of data shrink with it.
func (r run) scale() float64 { return min(1, r.length.Seconds()/fullTurn.Seconds()) }

func (r run) scaled(d time.Duration) time.Duration { return time.Duration(r.scale() * float64(d)) }

// apply measures a load and notes its rate, latency and CPU time.
func (r run) apply(ctx context.Context, load loadgen.Load, o loadgen.Options) (got *loadgen.Result, err error) {
	if o.Topic = r.topic; o.Topic == "" {
		if o.Topic, err = r.newTopic(ctx, r.partitions); err != nil {
			return nil, err
		}
	}
	o.Duration, o.Spread, o.Size, o.Timeout = cmp.Or(o.Duration, r.length), r.partitions, shape.ValueBytes, 2*time.Minute
	reach := []kgo.Opt{kgo.SeedBrokers(r.Addrs()...)}
	if o.Compression = kgo.NoCompression(); r.secure {
		reach, o.Compression, o.Repetitive = r.overTLS, kgo.Lz4Compression(), true
	}
	o.NewClient = func(opts ...kgo.Opt) (*kgo.Client, error) { return kgo.NewClient(append(opts, reach...)...) }
	var before, after usage
	var probeErr error
	o.Progress = func(string, int64) (func(int64), func()) {
		if before = r.usage(); r.begin != nil {
			r.begin()
		}
		if r.rate == 0 {
			return func(int64) {}, func() { after = r.usage() }
		}
		endProbe := suite.ProbeFlushes(r.Home)
		return func(int64) {}, func() {
			var slowest time.Duration
			after = r.usage()
			slowest, probeErr = endProbe()
			r.note(bareFlush, slowest.Seconds()*1000)
		}
	}
	got, err = loadgen.Run(ctx, load, o)
	if err := errors.Join(err, before.err, after.err, probeErr); err != nil {
		return nil, err
	}

	seconds := after.at.Sub(before.at).Seconds()
	records := float64(got.Records)
	if r.delivered != nil {
		records = float64(r.delivered())
		r.note(consumed, records/seconds)
	}
	r.note(perSecond, got.RecordsPS)
	if r.volume != nil {
		r.note(volumeShare, r.volume.share(got.RecordsPS*shape.ValueBytes))
	}
	r.noteLatency(got.Latency)
	r.note(cpuPerGB, (after.cpu-before.cpu)/(records*shape.ValueBytes/1e9))
	r.noteDevice(before, after, float64(got.Records)*shape.ValueBytes)
	r.noteUsage(before, after)
	if o.Records > 0 && got.Records >= o.Records {
		r.note("s until its bytes were written", seconds)
	}
	return got, nil
}

func (r run) noteDevice(before, after usage, valueBytes float64) {
	r.note("device's bytes for one byte", float64(after.written-before.written)/valueBytes)
}

func (r run) noteUsage(before, after usage) {
	seconds := after.at.Sub(before.at).Seconds()
	r.note(cores, (after.cpu-before.cpu)/seconds)
	r.note(ownMemory, float64(after.own)/(1<<20))
	r.note("MB/s to the device", float64(after.written-before.written)/1e6/seconds)
	if isKafka(r.side) {
		r.note(compilerCores, max(0, after.compiler-before.compiler)/seconds)
	}
	if isKafka(r.side) && r.nodes > 1 {
		r.note("replica fetchers", float64(r.fetchers))
	}
}

func (r run) noteLatency(l loadgen.Latency) {
	r.note(p50, l.P50)
	r.note(p99, l.P99)
	r.note("ms at most", l.Max)
}

// heavy keeps 8 MB in flight. A burst ends before Linux begins to write for a broker that does not flush.
//
// The lead-in is short, since Linux writes its pages during the turn. That charges Kafka for bytes that do not count.
func (r run) heavy(ctx context.Context) error {
	if r.flushes {
		r.length = min(r.length, flushingTurn)
	}

	bytesMax := float64(diskBytesMax)
	if r.burst {
		unwritten, err := unwrittenBytes()
		if err != nil {
			return err
		}
		bytesMax = unwritten / 2
	}

	_, err := r.apply(ctx, loadgen.Produce{Each: 2000, Producer: []kgo.Opt{kgo.ProducerLinger(0)}}, loadgen.Options{
		Clients: 4, WarmUp: time.Second, Records: int64(bytesMax) / int64(shape.ValueBytes*len(r.Nodes))})
	return err
}

// idle measures nodes that have a topic and no client.
func (r run) idle(ctx context.Context) error {
	if _, err := r.newTopic(ctx, r.partitions); err != nil {
		return err
	}
	time.Sleep(r.length / 2) // for the work that a start and a new topic leave

	before := r.usage()
	time.Sleep(r.length)
	after := r.usage()

	r.noteUsage(before, after)
	return errors.Join(before.err, after.err)
}

// small is 16 clients that each send 8 records and wait for them.
func (r run) small(ctx context.Context) error {
	_, err := r.apply(ctx, loadgen.Produce{Each: 8, Producer: []kgo.Opt{kgo.ProducerLinger(0)}},
		loadgen.Options{Clients: 16, WarmUp: shape.LeadIn})
	return err
}

// transactions is 16 clients that each commit 16 records at a time.
func (r run) transactions(ctx context.Context) error {
	_, err := r.apply(ctx, loadgen.Txn{Each: 16}, loadgen.Options{Clients: 16, WarmUp: shape.LeadIn})
	return err
}

// heavyWithLimits also takes sekali's memory before and during the load, and its start after a kill.
func (r run) heavyWithLimits(ctx context.Context) error {
	if isKafka(r.side) || r.side == written {
		return r.heavy(ctx)
	}
	time.Sleep(r.scaled(2 * time.Second))
	idle, idleErr := suite.Status(r.Nodes[0].PID())
	loadErr := r.heavy(ctx)
	busy, busyErr := suite.Status(r.Nodes[0].PID())
	if err := errors.Join(idleErr, loadErr, busyErr); err != nil {
		return err
	}
	r.note("MiB idle", float64(idle.VmRSS)/(1<<20))
	r.note(idleOwn, float64(idle.RssAnon)/(1<<20))
	r.note(peak, float64(busy.VmHWM)/(1<<20))
	took, err := r.StartAfterKill(ctx, r.topics[0], r.partitions)
	if err != nil {
		return err
	}
	r.note(startLoaded, took.Seconds())
	if err := r.restart(ctx); err != nil {
		return err
	}
	took, err = r.StartAfterKill(ctx, r.topics[0], r.partitions)
	r.note(startEmpty, took.Seconds())
	return err
}

// restart shuts a single node down cleanly, which empties its ring, and starts it.
func (r run) restart(ctx context.Context) error {
	if err := r.Nodes[0].Stop(ctx); err != nil {
		return err
	}
	return errors.Join(r.Nodes[0].Start(), r.AwaitInSync(ctx))
}

// stream has a lead-in that, on sekali, is the first load after a start.
func (r run) stream(ctx context.Context) error {
	got, err := r.streamAfter(ctx, 5*time.Second)
	if err == nil {
		r.note(earlyP99, got.WarmUp.P99)
	}
	return err
}

func (r run) streamAfter(ctx context.Context, leadIn time.Duration) (*loadgen.Result, error) {
	return r.apply(ctx, loadgen.Stream{Rate: float64(r.rate)}, loadgen.Options{Clients: 1, WarmUp: r.scaled(leadIn)})
}

func over(unit string, partitions int32) string {
	return fmt.Sprintf("%s, %d partitions", unit, partitions)
}

func (r run) quiet(ctx context.Context) error {
	for _, partitions := range []int32{fewQuiet, manyQuiet} {
		part := r
		part.partitions, part.rate = partitions, 200
		part.note = func(unit string, value float64) { r.note(over(unit, partitions), value) }
		if _, err := part.streamAfter(ctx, 2*time.Second); err != nil {
			return err
		}
	}
	return nil
}

// The summaries of Kafka's tools: the number of records, and the rate. The consumer's leaves out joining the group.
var (
	producerSummary = regexp.MustCompile(`(?m)^(\d+) records sent, ([\d.]+) records/sec.* 99\.9th`)
	consumerSummary = regexp.MustCompile(`(?m)^\d{4}-(?:[^,\n]+, ){4}(\d+), (?:[^,\n]+, ){4}([\d.]+)$`)
)

// javaTools runs ProducerPerformance, and then ConsumerPerformance with the page cache emptied and filled. They take a
// number of records and no duration.
func (r run) javaTools(ctx context.Context) error {
	const expectedRate = 200_000
	topic, err := r.newTopic(ctx, r.partitions)
	if err != nil {
		return err
	}

	before := r.usage()
	defer func() { r.noteUsage(before, r.usage()) }()

	records := int(min(expectedRate*r.length.Seconds(), diskBytesMax/shape.ValueBytes))
	tool := func(name, unit string, summary *regexp.Regexp, args ...string) error {
		out, err := exec.CommandContext(ctx, "java", append([]string{"-Xmx512m", "-Duser.language=en", "-Duser.country=US",
			"-cp", opt.Kafka + "/target/lib/*", "org.apache.kafka.tools." + name, "--bootstrap-server", r.Nodes[0].Addr,
			"--topic", topic, "--num-records", strconv.Itoa(records), "--command-property", "enable.metrics.push=false",
		}, args...)...).CombinedOutput()
		rate, incomplete := rateIn(out, summary, records)
		if err := errors.Join(err, incomplete); err != nil {
			return fmt.Errorf("%s: %w: %s", name, err, out[max(0, len(out)-2000):])
		}
		r.note(unit, rate)
		if unit != warmRead {
			r.note("s of "+name, float64(records)/rate)
		}
		return nil
	}
	if err := tool("ProducerPerformance", perSecond, producerSummary, "batch.size=131072", "linger.ms=1",
		"--record-size", strconv.Itoa(shape.ValueBytes), "--throughput", "-1"); err != nil {
		return err
	}
	if err := r.evict(ctx, topic); err != nil {
		return err
	}
	if err := tool("ConsumerPerformance", consumed, consumerSummary, "--timeout", "60000"); err != nil {
		return err
	}
	for _, segment := range r.Files(topic + "-*/*.log") {
		if err := execute(ctx, "dd", "if="+segment, "of=/dev/null", "bs=1M"); err != nil {
			return err
		}
	}
	return tool("ConsumerPerformance", warmRead, consumerSummary, "--timeout", "60000")
}

// rateIn rejects a summary of fewer records: the tools exit with status 0 even after failed sends or a timeout.
func rateIn(out []byte, summary *regexp.Regexp, records int) (float64, error) {
	m := summary.FindSubmatch(out)
	if m == nil || string(m[1]) != strconv.Itoa(records) {
		return 0, fmt.Errorf("no summary of %d records", records)
	}
	return strconv.ParseFloat(string(m[2]), 64)
}
