package load

import (
	"slices"
	"strings"

	"sekali/bench/goal"
	"sekali/bench/internal/suite"
)

// comparison is a ratio of one figure of a side of sekali to that of another side.
type comparison struct{ what, unit, side, against string }

var (
	writeRate     = comparison{"writes against Kafka", perSecond, ours, apache}
	deliveryRate  = comparison{"delivered records against Kafka", consumed, ours, apache}
	warmReadRate  = comparison{"the same from the page cache", warmRead, ours, apache}
	tailLatency   = comparison{"p99 against Kafka", p99, ours, apache}
	processorTime = comparison{"CPU a GB against Kafka", cpuPerGB, ours, apache}
	equalRate     = comparison{"writes against Kafka that flushes", perSecond, ours, apacheFlushed}
	equalDelivery = comparison{"delivered records against Kafka that flushes", consumed, ours, apacheFlushed}
	equalTime     = comparison{"CPU a GB against Kafka that flushes", cpuPerGB, ours, apacheFlushed}
	unflushedRate = comparison{"writes against `durability=written`", perSecond, ours, written}

	writtenRate     = comparison{"`durability=written`: writes against Kafka", perSecond, written, apache}
	writtenDelivery = comparison{"`durability=written`: delivered records against Kafka", consumed, written, apache}
	writtenTime     = comparison{"`durability=written`: CPU a GB against Kafka", cpuPerGB, written, apache}

	writesOfRelease   = comparison{"writes against the release", perSecond, ours, release}
	deliveryOfRelease = comparison{"delivered records against the release", consumed, ours, release}
	latencyOfRelease  = comparison{"p50 against the release", p50, ours, release}
	timeOfRelease     = comparison{"CPU a GB against the release", cpuPerGB, ours, release}
)

// targets are by the name of the row.
var targets = map[string]map[comparison]goal.Bound{
	"pipe-plain": {processorTime: goal.AtMost(0.5)},
	"pipe-tls":   {processorTime: goal.AtMost(0.65)},
	"pipe-lz4":   {processorTime: goal.AtMost(0.5)},
	"pipe-zstd":  {processorTime: goal.AtMost(0.7)},
	"retention":  {writeRate: goal.AtLeast(1.1)},
	"heavy-16":   {writeRate: goal.AtLeast(1.05)},
	"heavy-128":  {writeRate: goal.AtLeast(1.1), unflushedRate: goal.AtLeast(0.8)},
	"consumer":   {deliveryRate: goal.AtLeast(0.95)},
	"backlog":    {deliveryRate: goal.AtLeast(1.1)},
	"stream-10k": {tailLatency: goal.AtMost(0.5)},
	"deletion":   {tailLatency: goal.AtMost(2)},
	"cold":       {tailLatency: goal.AtMost(1.5)},
	"java":       {deliveryRate: goal.AtLeast(1.1), warmReadRate: goal.AtLeast(1.1)},

	"three-heavy":    {writeRate: goal.AtLeast(0.9), processorTime: goal.AtMost(0.9)},
	"three-consumer": {deliveryRate: goal.AtLeast(0.9), processorTime: goal.AtMost(0.9)},
}

// A build may be 5 % worse than the release in any row, which is less than this suite can resolve.
var noLoss = map[comparison]goal.Bound{
	writesOfRelease:   goal.AtLeast(0.95),
	deliveryOfRelease: goal.AtLeast(0.95),
	latencyOfRelease:  goal.AtMost(1.05),
	timeOfRelease:     goal.AtMost(1.05),
}

// judge compares a row's figures with each other and with its targets. A ratio without a target of the row's own is
// left out unless it was measured.
func (r row) judge(f suite.Figures) (all []goal.Result) {
	for _, c := range r.comparisons(f) {
		ratios := suite.Ratios(f.Of(r.name, c.unit, c.side), f.Of(r.name, c.unit, c.against))
		bound, wanted := targets[r.name][c]
		if !wanted {
			bound = noLoss[c]
		}
		if wanted || len(ratios) > 0 {
			all = append(all, bound.Judge(r.name, c.what, ratios))
		}
	}
	return append(all, r.limits(f)...)
}

// comparisons are those that mean something for the row: at a fixed rate the latency counts, and with a consumer what
// reaches it.
func (r row) comparisons(f suite.Figures) []comparison {
	all := []comparison{deliveryRate, warmReadRate}
	if r.rate > 0 {
		return append(all, tailLatency, processorTime, deliveryOfRelease, latencyOfRelease, timeOfRelease)
	}

	all = append(all, writeRate, processorTime, equalDelivery, equalRate, equalTime, unflushedRate,
		writtenDelivery, writtenRate, writtenTime, deliveryOfRelease, writesOfRelease, timeOfRelease)

	hasConsumer := slices.ContainsFunc(f, func(x suite.Figure) bool { return x.What == r.name && x.Unit == consumed })
	if hasConsumer && !r.readsLater { // a broker can gain writes by starving its consumer
		return slices.DeleteFunc(all, func(c comparison) bool { return c.unit == perSecond })
	}
	return all
}

// limits are the targets that are no ratio of two sides.
func (r row) limits(f suite.Figures) []goal.Result {
	mine := func(unit string) []float64 { return f.Of(r.name, unit, ours) }
	growth := func(unit string) []float64 { return excess(mine(unit), f.Of(r.name, unit, release)) }
	const quietWhat, loadedWhat = "CPU, 5,000 partitions against 10", "MiB without files, more than the release"
	quiet := suite.Ratios(mine(over(cores, manyQuiet)), mine(over(cores, fewQuiet)))
	most := goal.AtMost

	return slices.DeleteFunc([]goal.Result{
		most(1).Judge("heavy-128", "idle "+loadedWhat, growth(idleOwn)),
		most(96).Judge("heavy-128", "peak MiB, more than the release", growth(peak)),
		most(2).Judge("heavy-128", "start after `kill -9`, seconds more than with an empty ring",
			excess(mine(startLoaded), mine(startEmpty))),
		most(96).Judge("consumer", loadedWhat, growth(ownMemory)),
		most(1.5).Judge("stream-10k", "p99 after a start against later", suite.Ratios(mine(earlyP99), mine(p99))),
		most(1.5).Judge("quiet", quietWhat, quiet),
		goal.AtLeast(0.65).Judge("volume-ext4", "share "+volumeShare, mine(volumeShare)),
		goal.AtLeast(0.65).Judge("volume-xfs", "share "+volumeShare, mine(volumeShare)),
		goal.AtLeast(0.32).Judge("volume-500", "share "+volumeShare, mine(volumeShare)),
		most(80).Judge("three-heavy", loadedWhat, growth(ownMemory)),
		most(80).Judge("three-consumer", loadedWhat, growth(ownMemory)),
		most(1).Judge("three-idle", loadedWhat, growth(ownMemory)),
		goal.Bound{}.Judge("three-idle", "CPU against Kafka", suite.Ratios(mine(cores), f.Of(r.name, cores, apache))),
		goal.Bound{}.Judge("three-quiet", quietWhat, quiet),
	}, func(x goal.Result) bool {
		lacksRelease := len(x.Values) == 0 && strings.HasSuffix(x.What, "the release")
		return x.ID != r.name || lacksRelease
	})
}

// excess is each value less the median of base.
func excess(values, base []float64) (all []float64) {
	if len(base) == 0 {
		return nil
	}
	median, _, _ := goal.Spread(base)
	for _, v := range values {
		all = append(all, v-median)
	}
	return all
}
