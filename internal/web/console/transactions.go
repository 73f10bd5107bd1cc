package console

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"sekali/internal/access/auth"
	"sekali/internal/base/javahash"
	"sekali/internal/base/shell"
	"sekali/internal/health/diagnosis"
)

const (
	// longOpen is the age from which an open transaction is worth a look: the default timeout of clients.
	longOpen = time.Minute

	waitingShown = 8
	offsetsTopic = "__consumer_offsets"
)

// holdKind is why a transaction holds a partition. Worse is larger.
type holdKind int

const (
	holdUnknown holdKind = iota // its coordinator did not report, or the viewer may not know
	holdOpen
	holdDecided
	holdPrepared
	holdHanging
)

type heldRow struct {
	Held
	Age      time.Duration
	Txn      *Txn             // nil if there is none, or it is hidden
	Readable bool             // the viewer may see the partition's producers
	Hidden   bool             // an ACL hides the transaction
	Client   diagnosis.Client // of the transaction, if the viewer may see producers
	kind     holdKind

	Badge    badge
	Left     string
	Advice   string
	Commands []command
	Waiting  []string // groups
	Others   int      // further ones
	Queues   []string // whose open claims are in this partition of the offsets topic
}

type command struct{ Label, Line string }

// Offsets is how many offsets read_committed readers do not get.
func (r heldRow) Offsets() int64 { return r.High - r.First }

// needsLook reports whether the transaction is unlikely to end by itself soon.
func (r *heldRow) needsLook() bool { return r.kind == holdHanging || r.Age >= longOpen }

func heldIn(reports []*Report) []Held {
	return collect(reports, func(r *Report) []Held { return r.Held })
}

// heldRows finds the transaction of each held partition that the viewer may see, the worst first. The coordinators are
// asked after the partitions, so they know every transaction that is still open; one that they do not know is hanging
// only if the partition has it afterwards too.
func (v *visit) heldRows(held []Held) (rows []heldRow) {
	sees := v.topicFilter()
	held = slices.DeleteFunc(held, func(h Held) bool { return !sees(h.TP.Topic) })
	if len(held) == 0 {
		return nil
	}

	owners := ownersOf(v.survey(Query{Txns: true}))
	var still map[holding]int64
	for _, h := range held {
		r := heldRow{Held: h, Age: h.For, Readable: v.may(auth.Read, auth.Topic, h.TP.Topic)}
		if t := owners[holding{h.TP, h.PID}]; t != nil && (t.Epoch <= h.Epoch || kindOf(t) != holdOpen) {
			r.Txn, r.kind = t, kindOf(t)
			r.Age = max(t.Age, h.For)
		} else if v.liveReported() {
			if still == nil {
				still = firstOffsets(v.survey(Query{Held: true}))
			}
			if first, ok := still[holding{h.TP, h.PID}]; !ok || first != h.First {
				continue
			}
			r.kind = holdHanging
		}

		if !r.Readable || (r.Txn != nil && !v.may(auth.Describe, auth.TransactionalID, r.Txn.ID)) {
			r.Txn, r.kind = nil, holdUnknown
			r.Age = h.For
			r.Hidden = true
		}
		if r.Txn != nil && v.seesCluster() {
			r.Client = r.Txn.Client
		}
		rows = append(rows, r)
	}

	slices.SortFunc(rows, func(a, b heldRow) int {
		return cmp.Or(cmp.Compare(b.kind, a.kind), cmp.Compare(b.Age/time.Second, a.Age/time.Second), compareTPs(a.TP, b.TP))
	})
	return rows
}

// holding is a producer in a partition.
type holding struct {
	tp  TP
	pid int64
}

func ownersOf(reports []*Report) map[holding]*Txn {
	owners := map[holding]*Txn{}
	for _, t := range collect(reports, func(r *Report) []Txn { return r.Txns }) {
		for _, tp := range t.Partitions {
			owners[holding{tp, t.PID}] = &t
		}
	}
	return owners
}

func firstOffsets(reports []*Report) map[holding]int64 {
	first := map[holding]int64{}
	for _, h := range heldIn(reports) {
		first[holding{h.TP, h.PID}] = h.First
	}
	return first
}

func kindOf(t *Txn) holdKind {
	switch {
	case t.Decided:
		return holdDecided
	case t.Token != "":
		return holdPrepared
	}
	return holdOpen
}

// explain says what ends the transaction.
func (r *heldRow) explain(bootstrap string) {
	at := shell.Word(bootstrap)
	switch r.kind {
	case holdHanging:
		r.Badge, r.Left = badge{"bad", "Hanging"}, "no timeout"
		r.Advice = "No coordinator knows this transaction, so nothing will end it. An abort hides its records for good: " +
			"save them first if their producer may have committed them."
		r.Commands = []command{{"Abort it", fmt.Sprintf("sekali txn abort -b %s --topic=%s --partition %d --start-offset %d",
			at, shell.Word(r.TP.Topic), r.TP.Partition, r.First)}}
	case holdPrepared:
		r.Badge, r.Left = badge{"warn", "Prepared"}, "no timeout"
		r.Advice = "It waits for its program's decision: start the program. If that is gone for good, look in its " +
			"database for the token `" + r.Txn.Token + "`. Both commands are a dry run until you add `--execute`."
		line := func(flag string) string {
			if id := shell.Word(r.Txn.ID); !strings.HasPrefix(r.Txn.ID, "-") {
				return fmt.Sprintf("sekali txn terminate %s -b %s --token %s %s", id, at, r.Txn.Token, flag)
			}
			return fmt.Sprintf("sekali txn terminate -b %s --token %s %s -- %s", at, r.Txn.Token, flag, shell.Word(r.Txn.ID))
		}
		r.Commands = []command{{"If the database has the token", line("--commit")}, {"If it never will", line("--abort")}}
	case holdDecided:
		r.Badge, r.Left = badge{"info", "Ending"}, "decided"
		r.Advice = "Its state is " + r.Txn.State + ", and its markers are being written. If it stays so, one of its " +
			"partitions is unavailable; the marker follows when that is back."
	case holdOpen:
		r.Badge, r.Left = badge{"info", "Open"}, span(r.Txn.Timeout-r.Txn.Age)
		if r.needsLook() {
			r.Badge.Tone = "warn"
		}
		r.Advice = "Its producer or its timeout will end it."
		r.Commands = []command{{"Abort it now and fence its producer",
			fmt.Sprintf("sekali txn terminate -b %s --execute -- %s", at, shell.Word(r.Txn.ID))}}
	default:
		r.Badge, r.Left = badge{"", "Open"}, "unknown"
		r.Advice = "Its coordinator has not reported, so its transactional id is not known now."
		if r.Hidden {
			r.Advice = "To see which transaction it is, you need Read on the topic and Describe on its transactional id."
		}
	}

	if r.Txn != nil && strings.Contains(r.Txn.ID, "\x00") { // a shell would cut the id there, and name another
		r.Commands = nil
		r.Advice += " No command line can name its id, which has a zero byte."
	}
}

func (v *visit) transactions() (any, *failure) {
	l := searched(v, v.heldRows(heldIn(v.survey(Query{Held: true}))), func(r *heldRow) []string {
		if r.Txn == nil {
			return []string{r.TP.Topic}
		}
		return []string{r.TP.Topic, r.Txn.ID}
	})
	if len(l.Rows) == 0 {
		return l, nil
	}

	byTP := map[TP]*heldRow{}
	for i := range l.Rows {
		l.Rows[i].explain(v.cfg.Bootstrap)
		byTP[l.Rows[i].TP] = &l.Rows[i]
	}

	// Name the groups that wait at each held partition. For a partition of offsetsTopic, those are the groups whose
	// offsets the transaction has, and the queues that have open claims there.
	reports := v.survey(Query{Groups: true, Layout: true, Topic: offsetsTopic})
	journal := collect(reports, func(r *Report) []Topic { return r.Layout })
	for _, g := range groupsIn(reports) {
		if !v.seesGroup(g.ID) {
			continue
		}

		if len(journal) > 0 {
			switch r := byTP[TP{offsetsTopic, javahash.Partition(g.ID, int32(len(journal[0].Partitions)))}]; {
			case r == nil:
			case g.hasClaims():
				r.Queues = append(r.Queues, g.ID)
			case slices.Contains(g.StagedBy, r.PID):
				r.addWaiting(g.ID)
			}
		}

		for _, c := range g.Offsets {
			if r := byTP[c.TP]; r != nil && c.Offset <= r.First { // a group that is past it reads uncommitted records
				r.addWaiting(g.ID)
			}
		}
	}
	return l, nil
}

func (r *heldRow) addWaiting(group string) {
	if len(r.Waiting) < waitingShown {
		r.Waiting = append(r.Waiting, group)
	} else {
		r.Others++
	}
}

func (g *Group) hasClaims() bool {
	return slices.ContainsFunc(g.Offsets, func(c Committed) bool { return c.Queue != nil && c.Queue.Claimed > 0 })
}
