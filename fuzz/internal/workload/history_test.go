package workload

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestOracleCatchesEachViolation(t *testing.T) {
	ledger, left, right := partition{Ledger, 0}, partition{Transfers, 0}, partition{Transfers, 1}
	bookmark, paid := position{"bookmark", marked}, position{"transfer", marked}
	at := func(p partition, n int, offset int64) *kgo.Record {
		r := newRecord(p, n, 0, smallValue)
		r.Offset = offset
		return r
	}
	var logs map[partition][]*kgo.Record
	var offsets map[position]int64
	var undecided *transaction
	var h *history
	for _, c := range []struct {
		name  string
		plant func()
		want  error
	}{
		{"nothing", func() {}, nil},
		{"an unacknowledged record is stored", func() { logs[ledger] = append(logs[ledger], at(ledger, 2, 2)) }, nil},
		{"an unacknowledged commit is aborted", func() { logs[left], logs[right] = nil, nil; delete(offsets, paid) }, nil},
		{"a partition was not read", func() { delete(logs, ledger); delete(logs, left) }, nil},
		{"the end is cut", func() { logs[ledger] = logs[ledger][:1] }, ErrLost},
		{"a log is empty", func() { logs[ledger] = nil }, ErrLost},
		{"a plan named the loss", func() { logs[ledger], h.excused = logs[ledger][1:], []Range{{Ledger, 0, 0, 0}} }, nil},
		{"a plan named less", func() { logs[ledger], h.excused = nil, []Range{{Ledger, 0, 0, 0}} }, ErrLost},
		{"a plan named another partition", func() { logs[ledger], h.excused = nil, []Range{{Ledger, 1, 0, 9}} }, ErrLost},
		{"a retry is stored", func() { logs[ledger] = append(logs[ledger], at(ledger, 1, 2)) }, ErrDoubled},
		{"an offset moves", func() { logs[ledger][1].Offset++ }, ErrChanged},
		{"a value changes", func() { logs[ledger][1].Value[9] ^= 1 }, ErrChanged},
		{"the order changes", func() { logs[ledger] = append(logs[ledger], at(ledger, 3, 2), at(ledger, 2, 3)) }, ErrChanged},
		{"half a transaction", func() { logs[right] = nil }, ErrTorn},
		{"records without their offset", func() { delete(offsets, paid) }, ErrTorn},
		{"an offset without its records", func() { logs[left], logs[right] = nil, nil }, ErrTorn},
		{"an aborted transaction is read", func() { undecided.mayCommit = false }, ErrTorn},
		{"an older offset", func() { offsets[bookmark]-- }, ErrOffsetBack},
		{"no offset", func() { delete(offsets, bookmark) }, ErrOffsetBack},
	} {
		h = newHistory()
		h.send([]*kgo.Record{at(ledger, 0, 0), at(ledger, 1, 0), at(ledger, 2, 0), at(ledger, 3, 0)})
		h.acknowledge(at(ledger, 0, 0), at(ledger, 1, 1))
		h.commit(bookmark, 7)
		undecided = h.begin(paid.group, []*kgo.Record{at(left, 0, 0), at(right, 0, 0)})
		undecided.mayCommit = true
		logs = map[partition][]*kgo.Record{
			ledger: {at(ledger, 0, 0), at(ledger, 1, 1)}, left: {at(left, 0, 0)}, right: {at(right, 0, 0)},
		}
		offsets = map[position]int64{bookmark: 7, paid: 1}
		c.plant()
		if h.judge(logs, offsets); !errors.Is(h.err(), c.want) {
			t.Errorf("%s: got %v, want %v", c.name, h.err(), c.want)
		}
	}
}

func TestCompactionMayRemoveOnlyWhatIsSuperseded(t *testing.T) {
	balances := partition{Balances, 0}
	var written []*kgo.Record
	for n := range accounts + 1 {
		written = append(written, newBalance(n))
		written[n].Offset = int64(n)
	}
	for first, want := range []error{nil, nil, ErrLost} {
		h := newHistory()
		h.send(written)
		h.acknowledge(written...)
		if h.judge(map[partition][]*kgo.Record{balances: written[first:]}, nil); !errors.Is(h.err(), want) {
			t.Errorf("from offset %d: got %v, want %v", first, h.err(), want)
		}
	}
}

func TestGoBackKeepsWhatCameBeforeTheMark(t *testing.T) {
	ledger := partition{Ledger, 0}
	for _, c := range []struct {
		left int
		kept []Range
		want error
	}{{2, nil, nil}, {1, nil, nil}, {0, nil, ErrLost}, {1, []Range{{Ledger, 0, 0, 1}}, ErrLost}} {
		w := &Workload{history: newHistory()}
		var log []*kgo.Record
		var mark Mark
		for n := range 2 {
			mark, log = w.Mark(), append(log, newRecord(ledger, n, 0, smallValue))
			log[n].Offset = int64(n)
			w.history.send(log[n:])
			w.history.acknowledge(log[n])
		}
		w.GoBack(mark, c.kept...)
		if w.history.judge(map[partition][]*kgo.Record{ledger: log[:c.left]}, nil); !errors.Is(w.Err(), c.want) {
			t.Errorf("%+v: got %v", c, w.Err())
		}
	}
}

func TestStreamHasNoGapAndAnOrderForEachProducer(t *testing.T) {
	for _, c := range []struct {
		second string
		offset int64
		want   error
	}{{"0 by 2", 1, nil}, {"0 by 1", 1, ErrChanged}, {"1 by 1", 1, ErrDoubled}, {"2 by 1", 2, ErrLost}} {
		s := &Stream{w: newWorkload(nil, Config{})}
		s.w.begin(nil)
		log := []*kgo.Record{{Topic: Ledger, Key: []byte("1 by 1")},
			{Topic: Ledger, Key: []byte(c.second), Offset: c.offset}}
		s.w.history.send(log)
		m := member{Workload: s.w, last: map[partition]*kgo.Record{}, gapless: true}
		m.receive(log[0])
		m.receive(log[1])
		if err := s.Verify(0, log); !errors.Is(err, c.want) {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}
