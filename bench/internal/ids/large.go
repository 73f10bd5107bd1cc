package ids

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"sekali/bench/goal"
	"sekali/bench/internal/suite"
	"sekali/internal/localcluster/idload"
)

const (
	maxIDs = "sekali.dedup.max.ids"

	// releaseIDs is about as many as the release's default memory lets a topic have.
	releaseIDs = 22_000_000
)

// large is a row's topic at one of its stages.
type large struct {
	*bench
	*row
	stage
	topic *topic
	area  string

	filled   float64 // ids a second on the way to this stage; 0 if they were rebuilt
	baseline float64 // p99 without ids, in milliseconds
}

func (b *bench) measureLarge(ctx context.Context, r *row, stages []stage) (err error) {
	var settings []string
	if r.replays { // the scrub would verify and cache this log in a minute, where that of a day takes hours
		settings = []string{"sekali.scrub.io.max.bytes.per.second=65536"}
	}

	d, err := b.startDaemon(ctx, b.Sekali, settings...)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, d.close()) }()

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go d.watchMemory(ctx)

	t, err := d.create(ctx, r.partitions, idload.ForADay())
	if err != nil {
		return err
	}

	for _, s := range stages {
		l := &large{bench: b, row: r, stage: s, topic: t, area: fmt.Sprintf("%s, %g million", r.name, float64(s.ids)/1e6)}
		for _, step := range l.steps() {
			if err := step(ctx); err != nil {
				return fmt.Errorf("%s: %w\n%s", l.area, err, d.node.Tail())
			}
		}
	}
	return nil
}

func (l *large) steps() []func(context.Context) error {
	if l.replays {
		return []func(context.Context) error{l.grow, l.replayInOrder, l.replayScattered}
	}
	return []func(context.Context) error{
		l.grow, l.fullSpeed, l.latency, l.disk, l.startAfterKill, l.duplicates, l.transactions, l.latencyInMerge,
		l.peakMemory,
	}
}

// grow brings the topic to the size of the stage.
func (l *large) grow(ctx context.Context) (err error) {
	if l.rebuilt {
		return l.rebuild(ctx)
	}
	l.filled, err = l.fill(ctx)
	return err
}

// fill writes at full speed and reports its progress. It returns the records a second.
func (l *large) fill(ctx context.Context) (float64, error) {
	t := l.topic
	first, began := t.next.Load(), time.Now()
	for t.next.Load() < l.ids {
		goesOn := during(15 * time.Second)
		rate, err := t.floodWhile(ctx, func() bool { return goesOn() && t.next.Load() < l.ids })
		if err != nil {
			return 0, err
		}
		fmt.Fprintf(os.Stderr, "%s: %s written, lately %s a second; peak memory %d MiB\n",
			l.area, goal.Short(float64(t.next.Load())), goal.Short(rate), t.daemon.peak.Load()>>20)
	}
	return float64(t.next.Load()-first) / time.Since(began).Seconds(), nil
}

// rebuild fills the topic without a window, which is many times faster, and has the daemon take the ids from the log.
func (l *large) rebuild(ctx context.Context) error {
	t := l.topic
	if err := t.set(ctx, map[string]string{idload.Window: "0"}); err != nil {
		return err
	}
	if _, err := l.fill(ctx); err != nil {
		return err
	}

	settings, began := idload.ForADay(), time.Now()
	if err := t.set(ctx, settings); err != nil {
		return err
	}

	fmt.Fprintf(os.Stderr, "%s: the daemon rebuilds its ids\n", l.area)
	const slowest = 50 * time.Microsecond // for an id
	if err := l.writeOne(ctx, patience+time.Duration(l.ids)*slowest); err != nil {
		return err
	}
	rate := float64(t.next.Load()) / time.Since(began).Seconds()

	return l.note(l.area, "rebuild from the log, ids a second", rate)
}

// writeOne returns when the topic has acknowledged a new id. It gives up if the daemon exits.
func (l *large) writeOne(ctx context.Context, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()

	c, span := &idload.Client{Topic: l.topic.Topic}, l.topic.take(1)
	return l.topic.daemon.Await(ctx, func() error {
		defer c.Close()
		return c.Try(0, span)
	})
}

func (l *large) disk(context.Context) error {
	var bytes int64
	for _, file := range l.topic.files("sekali.ids.*") {
		bytes += file.Size()
	}
	return l.note(l.area, "disk for an id, bytes", float64(bytes)/float64(l.topic.next.Load()))
}

// againstNew takes turns of a load on the large topic and on a new one, and returns the ratios.
func (l *large) againstNew(ctx context.Context, what string, load measure) ([]float64, error) {
	what = l.area + ", " + what
	other, settings := l.fresh, idload.ForADay()
	if l.release != nil {
		other = l.release
		settings[maxIDs] = fmt.Sprint(releaseIDs / l.partitions)
	}

	for round := range l.Rounds {
		for _, side := range suite.InTurn(round, l.otherSide(), thisTree) {
			var rate float64
			var err error
			if side == thisTree {
				rate, err = load(l.topic)
			} else {
				err = l.topic.daemon.paused(func() (err error) {
					rate, err = other.onNewTopic(ctx, l.partitions, settings, load)
					return err
				})
			}
			if err != nil {
				return nil, fmt.Errorf("%s: %w", side, err)
			}
			l.figures.Add(what, perSecond, side, rate)
		}
	}
	return l.ratios(what), nil
}

// fullSpeed also judges the fill, since a turn can miss the large merges.
func (l *large) fullSpeed(ctx context.Context) error {
	const what = "full speed"
	ratios, err := l.againstNew(ctx, what, func(t *topic) (float64, error) {
		goesOn, end := during(l.Turn), t.next.Load()+releaseIDs/2
		return t.floodWhile(ctx, func() bool { return goesOn() && t.next.Load() < end })
	})
	if err != nil {
		return err
	}

	var target goal.Bound
	if l.release != nil {
		target = l.speed
	}
	if err := l.judge(target, l.area, "full speed against "+l.otherSide(), ratios...); err != nil || l.filled == 0 {
		return err
	}

	l.figures.Add(l.area+", the fill", perSecond, thisTree, l.filled)
	other, _, _ := goal.Spread(l.figures.Of(l.area+", "+what, perSecond, l.otherSide()))
	return l.judge(target, l.area, "the whole fill with its merges, against "+l.otherSide(), l.filled/other)
}

// startAfterKill kills the daemon right after a turn at full speed, and judges the slowest start.
func (l *large) startAfterKill(ctx context.Context) error { return l.timeStarts(ctx, l.Turn/2) }

// timeStarts writes for so long before each kill.
func (l *large) timeStarts(ctx context.Context, turn time.Duration) error {
	d := l.topic.daemon
	var slowest float64
	for range l.Rounds {
		if _, err := l.topic.floodWhile(ctx, during(turn)); err != nil {
			return err
		}
		if err := d.node.Kill(); err != nil {
			return err
		}

		began := time.Now()
		if err := errors.Join(d.start(), l.writeOne(ctx, patience)); err != nil {
			return err
		}
		took := time.Since(began).Seconds()

		l.figures.Add(l.area+", first write after kill -9", "s", thisTree, took)
		slowest = max(slowest, took)

		cpu, err := d.cpuSeconds()
		if err != nil {
			return err
		}
		l.figures.Add(l.area+", the daemon's CPU time until then", "s", thisTree, cpu)
	}
	return l.judge(l.start, l.area, "first write with an id after kill -9, the slowest, s", slowest)
}

// duplicates also shows that the figures are those of a daemon which remembers every id.
func (l *large) duplicates(ctx context.Context) error {
	rate, err := l.topic.repeatOld(ctx, l.Turn)
	if err != nil {
		return err
	}

	held, err := l.topic.metric("sekali_dedup_ids")
	if err != nil {
		return err
	}
	if sent := l.topic.next.Load(); int64(held) != sent {
		return fmt.Errorf("the daemon remembers %.0f of %d ids", held, sent)
	}
	return l.note(l.area, "only duplicates of old ids, a second", rate)
}

func (l *large) transactions(ctx context.Context) error {
	ratios, err := l.againstNew(ctx, "transactions", func(t *topic) (float64, error) {
		return t.transact(ctx, l.Turn/2)
	})
	if err != nil {
		return err
	}
	return l.note(l.area, "transactions of 1,000 ids against "+l.otherSide(), ratios...)
}

func (l *large) latency(ctx context.Context) error {
	steady := func(t *topic) (float64, error) {
		const leadIn = 2 * time.Second // for the checkpoint that the load at full speed has left due
		early, goesOn := during(leadIn), during(leadIn+l.latencyFor)
		return t.steady(ctx, func() (bool, bool) { return goesOn(), !early() })
	}

	err := l.topic.daemon.paused(func() (err error) {
		l.baseline, err = l.fresh.onNewTopic(ctx, l.partitions, nil, steady)
		return err
	})
	if err != nil {
		return err
	}

	p99, err := steady(l.topic)
	if err != nil {
		return err
	}
	return l.judgeLatency("p99 at 10,000 ids a second", p99)
}

func (l *large) judgeLatency(what string, p99 float64) error {
	l.figures.Add(l.area+", "+what, "ms", thisTree, p99)
	l.figures.Add(l.area+", "+what, "ms", withoutIDs, l.baseline)
	return l.judge(l.p99, l.area, what+", ms above that without ids", p99-l.baseline)
}

func (l *large) peakMemory(context.Context) error {
	return l.judge(l.memory, l.area, "peak of anonymous memory so far, MiB", float64(l.topic.daemon.peak.Load())/(1<<20))
}
