package produce

import (
	"context"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"sekali/batch"
	"sekali/internal/base/shell"
	"sekali/internal/cli/recordio"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// roundRecords bounds a round, and with it the list of lines that a fault can leave behind.
	roundRecords = 16 << 10
	// batchTarget is the size up to which batches are filled, if the topic allows it.
	batchTarget = 1 << 20
	// recordGuess stands in for the topic's limit where that is unknown, or applies only after compression.
	recordGuess = 8 << 20
	// A line takes up to lineCopies times its size while it is read, parsed, batched, sent and collected. Lines up to
	// lineFloor are tried under any memory limit.
	lineCopies = 16
	lineFloor  = 16 << 20
	// deltasMax is what a record can grow by when it is not the first of its batch: its time, offset and length.
	deltasMax = 9 + 2 + 1
	// clockMargin is how far, in milliseconds, the broker's clock may differ from ours when it checks a timestamp.
	clockMargin = 60_000
)

// limits is what the broker is known to accept: from the topic's settings if this user may read them, and from the
// batches accepted so far. It only decides which records are sent alone; whether they are stored is up to the broker.
type limits struct {
	known         bool   // the settings were read
	batchMax      int    // max.message.bytes
	before, after int64  // message.timestamp.before.max.ms and after.max.ms
	retainMs      int64  // retention.ms, if records are deleted by their own timestamps; else 0
	compacts      bool   // cleanup.policy has compact
	dedups        bool   // sekali.dedup.window.ms is set
	idHeader      string // sekali.dedup.header

	fill           int  // batches are filled up to this size
	size           int  // a batch of this size before compression is accepted
	keyless        bool // a null key is accepted
	timed          bool // oldest and newest are set
	oldest, newest int64
}

// describe reads the topic's settings. Producers are often not allowed to, and then start out knowing nothing.
func (p *producer) describe(ctx context.Context) limits {
	l := limits{fill: batchTarget}
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Resources = []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: p.Topic},
	}
	resp, err := req.RequestWith(ctx, p.cl)
	if err != nil || len(resp.Resources) != 1 {
		return l
	}

	set := map[string]string{}
	for _, c := range resp.Resources[0].Configs {
		if c.Value != nil {
			set[c.Name] = *c.Value
		}
	}
	number := func(name string) int64 {
		n, _ := strconv.ParseInt(set[name], 10, 64) // 0, the strictest, if the broker has no such setting
		return n
	}

	l.batchMax = int(number("max.message.bytes"))
	if l.batchMax <= 0 {
		return l
	}
	l.known = true
	l.size = l.batchMax
	l.dedups = number("sekali.dedup.window.ms") > 0
	l.idHeader = set["sekali.dedup.header"]

	for _, name := range []string{"segment.bytes", "internal.segment.bytes", "max.decompressed.message.bytes"} {
		if n := number(name); n > 0 {
			l.size = min(l.size, int(n))
		}
	}
	if p.Codec != batch.None {
		l.size -= l.size/64 + 64 // what does not compress grows a little
	}
	l.fill = min(l.fill, l.size)

	l.compacts = strings.Contains(set["cleanup.policy"], "compact")
	l.keyless = !l.compacts
	l.before, l.after = number("message.timestamp.before.max.ms"), number("message.timestamp.after.max.ms")
	if set["message.timestamp.type"] == "LogAppendTime" {
		l.before, l.after = math.MaxInt64, math.MaxInt64
		if p.Input.JSON {
			p.Notice(p.Topic + " has message.timestamp.type=LogAppendTime: the broker replaces the timestamps of the input")
		}
	} else if strings.Contains(set["cleanup.policy"], "delete") {
		l.retainMs = max(number("retention.ms"), 0)
	}
	return l
}

// secondsBelow is a time in 1973. A timestamp in milliseconds that lies before it is most likely one in seconds.
const secondsBelow = 100_000_000_000

// warnOfAge names the first record of a run that retention may delete within a day.
func (p *producer) warnOfAge(round []recordio.Record) {
	l, now := &p.limits, p.clock.Wall()
	for i := 0; i < len(round) && !p.warnedOfAge; i++ {
		r, text := &round[i], ""
		switch {
		case !r.Timed || r.Timestamp < 0:
			continue
		case l.retainMs > 0 && now-r.Timestamp > l.retainMs:
			text = fmt.Sprintf("is past the topic's retention.ms of %d, so the record may go within a day", l.retainMs)
		case !l.known && r.Timestamp < secondsBelow:
			text = "is so old that retention may delete the record within a day"
		default:
			continue
		}

		p.warnedOfAge = true
		if r.Timestamp < secondsBelow {
			text += "; timestamps are in milliseconds, not seconds"
		}
		p.Notice(fmt.Sprintf("warning: line %d: the timestamp %d (%s) %s", r.Line, r.Timestamp,
			time.UnixMilli(r.Timestamp).UTC().Format(time.RFC3339), text))
	}
}

// lineMax is the length above which a line is rejected without being read to its end, and what to do about that.
func (p *producer) lineMax() (limit int, remedy string) {
	l := &p.limits
	limit, remedy = p.Input.LineMax(max(l.batchMax, recordGuess)), "the most that is read as one line; see --max-line"
	switch {
	case p.LineMax > 0:
		return p.LineMax, remedy
	case !l.known || p.Codec != batch.None:
		return limit, remedy
	case p.Input.JSON:
		return p.Input.LineMax(l.batchMax), remedy + " and the topic's max.message.bytes"
	}
	return l.batchMax, p.limitText()
}

func (p *producer) limitText() string {
	return "the topic's limit; to raise it: " + shell.Command("sekali topic alter", p.Topic, "--set max.message.bytes=N")
}

// safe reports whether the broker has no reason to reject r for its size, its key or its timestamp.
func (l *limits) safe(r *recordio.Record, now int64) bool {
	lacksKey := r.Key == nil && !l.keyless
	if batch.HeaderLen+r.Size() > l.size || lacksKey {
		return false
	}

	t := r.Timestamp
	switch {
	case !r.Timed || t == -1: // -1 is "no timestamp", which is not checked
		return true
	case t > now:
		acceptedBefore := l.timed && t <= l.newest
		return t-now <= l.after-clockMargin || acceptedBefore
	case t >= 0 && now-t <= l.before-clockMargin:
		return true
	}
	// A bound on age moves with the clock, so an accepted timestamp near it says nothing about the next one.
	return l.timed && t >= l.oldest && (!l.known || l.before == math.MaxInt64)
}

// accepted widens the limits by a record that the broker has stored.
func (l *limits) accepted(r *recordio.Record, batchSize int) {
	if !l.known {
		l.size = max(l.size, batchSize)
	}
	l.keyless = l.keyless || r.Key == nil
	if t := r.Timestamp; r.Timed && t != -1 {
		if !l.timed {
			l.timed = true
			l.oldest, l.newest = t, t
		}
		l.oldest, l.newest = min(l.oldest, t), max(l.newest, t)
	}
}

// plan assigns partitions to the records of the next round and returns their number, which is at least 1. The round
// ends before a record that might be rejected, which gets one to itself, and before a record that overfills its batch.
func (p *producer) plan(records []recordio.Record) int {
	now := p.clock.Wall()
	sizes := make([]int, len(p.leaders))
	var keyed kgo.Record

	for i := range min(len(records), roundRecords) {
		r := &records[i]
		safe := p.limits.safe(r, now)
		isFaulty := int(r.Partition) >= len(sizes) || p.checkValue(r) != nil || p.checkNotBefore(r, now) != nil
		if i > 0 && (!safe || isFaulty) {
			return i
		}

		to := r.Partition
		goesAnywhere := to < 0 && r.Key == nil
		if goesAnywhere {
			to = p.sticky
		} else if to < 0 {
			keyed.Key = r.Key
			to = int32(p.keyed.Partition(&keyed, len(sizes)))
		}

		sizes[to] += r.Size() + deltasMax
		overfills := batch.HeaderLen+sizes[to] > p.limits.fill
		if i > 0 && overfills {
			if goesAnywhere {
				p.rotate()
			}
			return i
		}

		r.Partition = to
		if !safe {
			return 1
		}
	}
	return min(len(records), roundRecords)
}
