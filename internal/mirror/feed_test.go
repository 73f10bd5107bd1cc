package mirror

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"sekali/batch"
	"sekali/internal/mirror/journal"
	"sekali/internal/mirror/policy"
	"sekali/internal/mirror/source"
	"sekali/internal/mirror/target"
)

var compactedDaily = policy.History{{DeleteRetentionMs: (24 * time.Hour).Milliseconds(), Compacted: true}}

// response has a batch of two records at each base offset.
func response(wanted, end int64, bases ...int64) source.Fetched {
	got := source.Fetched{Next: wanted, Start: wanted, End: end}
	for _, base := range bases {
		var b batch.Builder
		b.Add(batch.Record{})
		b.Add(batch.Record{})
		got.Last = b.Done(0, -1, -1, -1)
		got.Last.Stamp(base, 0)
		got.Batches, got.Gaps, got.Next = append(got.Batches, got.Last...), got.Gaps || base > got.Next, base+2
	}
	return got
}

func layout(d delivery) (all []string) {
	for _, c := range d.chunks {
		for v, rest, err := batch.Next(c.Batches); err == nil; v, rest, err = batch.Next(rest) {
			kind := "data"
			if target.IsFiller(v) {
				kind = "fill"
			} else if target.IsSeal(v) {
				kind = "seal"
			}
			all = append(all, fmt.Sprintf("%s %d-%d", kind, v.BaseOffset(), v.LastOffset()))
		}
	}
	return all
}

func TestEveryOffsetIsCovered(t *testing.T) {
	for name, c := range map[string]struct {
		next, start int64
		got         source.Fetched
		want        []string
	}{
		"a hole":               {0, 0, response(0, 7, 0, 5), []string{"data 0-1", "fill 2-4", "data 5-6"}},
		"a first copy":         {0, 5, response(5, 7, 5), []string{"fill 0-4", "data 5-6"}},
		"a start in a batch":   {0, 6, response(6, 7, 5), []string{"fill 0-4", "data 5-6"}},
		"a start in the next":  {5, 6, response(6, 7, 5), []string{"data 5-6"}},
		"overtaken":            {2, 6, response(6, 7, 5), []string{"fill 2-3", "seal 4-4", "data 5-6"}},
		"overtaken by one":     {4, 5, response(5, 5), []string{"seal 4-4"}},
		"overtaken, no batch":  {2, 6, response(6, 7), nil},
		"overtaken, then hole": {2, 3, response(3, 7, 5), []string{"seal 2-2", "fill 3-4", "data 5-6"}},
	} {
		f := feed{part: new(partition), next: c.next, start: c.start}
		if d, err := f.accept(c.got, time.Now()); err != nil || !slices.Equal(layout(d), c.want) {
			t.Errorf("%s: got %q, %v; want %q", name, layout(d), err, c.want)
		}
	}
	f := feed{part: new(partition), next: 6}
	if _, err := f.accept(response(6, 7, 5), time.Now()); !errors.Is(err, source.ErrDiverged) {
		t.Errorf("a copy that ends inside a batch: %v", err)
	}
}

func TestCompactionFailsOnlyALateFeed(t *testing.T) {
	for name, c := range map[string]struct {
		between []source.Fetched // read just now, after offsets 0 and 1 of 4 were read two days ago
		fails   bool
	}{
		"paused":            {nil, true},
		"throttled":         {[]source.Fetched{response(2, 2)}, true},
		"caught up":         {[]source.Fetched{response(2, 4, 2)}, false},
		"always a bit late": {[]source.Fetched{response(2, 6, 2), response(4, 8, 4)}, false},
	} {
		f := feed{part: new(partition), past: compactedDaily}
		_, err := f.accept(response(0, 4, 0), time.Now().Add(-48*time.Hour))
		for _, got := range append(c.between, response(6, 22, 20)) {
			if err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			_, err = f.accept(got, time.Now())
		}
		if errors.Is(err, errCompacted) != c.fails {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestGapIsJudgedByTheSettingsOfItsTime(t *testing.T) {
	ago := func(hours time.Duration) int64 { return time.Now().Add(-hours * time.Hour).UnixMilli() }
	const day, week = 24 * 3600_000, 7 * 24 * 3600_000
	raised := func(until int64) policy.History {
		return policy.History{
			{DeleteRetentionMs: day, Compacted: true, Until: until},
			{DeleteRetentionMs: week, Compacted: true},
		}
	}
	uncompacted := func(until int64) policy.History {
		return policy.History{{DeleteRetentionMs: day, Compacted: true, Until: until}, {DeleteRetentionMs: day}}
	}
	gap, thinned := response(2, 22, 20), response(2, 22, 2)
	thinned.Thinned = true

	for name, c := range map[string]struct {
		end  int64 // that the source showed two days ago, with the offsets 0 and 1
		past policy.History
		got  source.Fetched
		want error
	}{
		"raised while away":             {2, raised(ago(0)), gap, errCompacted},
		"raised before":                 {2, raised(ago(49)), gap, nil},
		"raised during a first copy":    {22, raised(ago(47)), gap, errCompacted},
		"raised before a first copy":    {22, raised(ago(49)), gap, nil},
		"compaction turned off, away":   {2, uncompacted(ago(0)), thinned, errCompacted},
		"compaction turned off, before": {2, uncompacted(ago(49)), thinned, nil},
	} {
		f := feed{part: new(partition), past: c.past}
		_, err := f.accept(response(0, c.end, 0), time.UnixMilli(ago(48)))
		if err == nil {
			_, err = f.accept(c.got, time.Now())
		}
		if !errors.Is(err, c.want) {
			t.Errorf("M10: %s: %v, want %v", name, err, c.want)
		}
	}
}

func TestFirstCopyTrustsOnlyItsReplica(t *testing.T) {
	first := source.Leader{Node: 1, Epoch: 4}
	for name, c := range map[string]struct {
		end     int64 // that the first response shows, which has the offsets 0 and 1
		replica source.Leader
		want    error
	}{
		"the same leader":          {22, first, nil},
		"another node":             {22, source.Leader{Node: 2, Epoch: 5}, errMixed},
		"a node that led again":    {22, source.Leader{Node: 1, Epoch: 6}, errMixed},
		"after it reached the end": {2, source.Leader{Node: 2, Epoch: 5}, nil},
	} {
		f := feed{part: new(partition), past: compactedDaily, replica: first}
		_, err := f.accept(response(0, c.end, 0), time.Now())
		if f.replica = c.replica; err == nil {
			_, err = f.accept(response(2, 22, 20), time.Now())
		}
		if !errors.Is(err, c.want) {
			t.Errorf("M10: %s: %v, want %v", name, err, c.want)
		}
	}
}

func TestUnrecordedOriginTrustsOnlyASoleReplica(t *testing.T) {
	for _, c := range []struct {
		sole bool
		age  time.Duration
		want error
	}{{true, 0, nil}, {true, 48 * time.Hour, errCompacted}, {false, 0, errMixed}} {
		f := feed{
			part: new(partition), past: compactedDaily,
			next: 2, last: response(0, 22, 0).Last, replica: source.Leader{Node: 1, Epoch: -1},
			origin: journal.Origin{Node: journal.UnknownNode, Time: time.Now().Add(-c.age).UnixMilli()},
		}
		f.placeOrigin(c.sole)
		if _, err := f.accept(response(2, 22, 20), time.Now()); !errors.Is(err, c.want) {
			t.Errorf("M10: %+v: %v", c, err)
		}
	}
}

func TestDeposedLeaderProvesNoEnd(t *testing.T) {
	for age, want := range map[time.Duration]error{time.Second: nil, 48 * time.Hour: errCompacted} {
		f := feed{part: new(partition), past: compactedDaily}
		f.moveTo(source.Leader{Node: 1}, time.Now())
		_, err := f.accept(response(0, 2, 0), time.Now())
		if f.moveTo(source.Leader{Node: 2}, time.Now().Add(-age)); err == nil {
			_, err = f.accept(response(2, 22, 20), time.Now())
		}
		if !errors.Is(err, want) {
			t.Errorf("M10: with a cut that is %s old: %v, want %v", age, err, want)
		}
	}
}

func TestTimeLeft(t *testing.T) {
	var m meter
	for second, c := range []struct {
		lag  int64
		left float64
	}{{0, 0}, {100, -1}, {90, 9}, {80, 8}, {120, -1}, {0, 0}} {
		rate, left := m.update(sample{time.Unix(int64(second), 0), int64(second) * 50, c.lag})
		if left != c.left || second > 0 && rate != 50 {
			t.Errorf("second %d: %v bytes a second, %v seconds left; want 50 and %v", second, rate, left, c.left)
		}
	}
}
