package produce

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"sekali/batch"
	"sekali/internal/cli/recordio"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Beside error codes, a mock's judge can return these.
const (
	dropAfterStoring = -100 // the batch is stored and the connection closed
	noResponse       = -101
)

// mock is a broker with three partitions that does not show its settings.
type mock struct {
	judge func(partition int32, v batch.View, records []batch.Record) int16
	addr  *net.TCPAddr

	mu       sync.Mutex
	stored   []string
	seen     map[[3]int64]bool // producer, partition and sequence
	ids      int64
	requests int
}

func (m *mock) serve(conn net.Conn) {
	defer func() { _ = conn.Close() }()
	for {
		var size uint32
		if binary.Read(conn, binary.BigEndian, &size) != nil {
			return
		}
		b := make([]byte, size)
		if _, err := io.ReadFull(conn, b); err != nil {
			return
		}
		req := kmsg.RequestForKey(int16(binary.BigEndian.Uint16(b)))
		req.SetVersion(int16(binary.BigEndian.Uint16(b[2:])))
		body := b[10+binary.BigEndian.Uint16(b[8:]):]
		if req.IsFlexible() {
			body = body[1:]
		}
		if req.ReadFrom(body) != nil {
			return
		}
		resp, fate := m.respond(req)
		if fate == dropAfterStoring {
			return
		}
		if fate != noResponse {
			out := resp.AppendTo(slices.Concat(make([]byte, 4), b[4:8]))
			binary.BigEndian.PutUint32(out, uint32(len(out)-4))
			_, _ = conn.Write(out)
		}
	}
}

func (m *mock) respond(req kmsg.Request) (resp kmsg.Response, fate int16) {
	m.mu.Lock()
	defer m.mu.Unlock()
	resp = req.ResponseKind()
	switch r := resp.(type) {
	case *kmsg.ApiVersionsResponse: // versions without tagged fields in the response header
		r.ApiKeys = []kmsg.ApiVersionsResponseApiKey{{ApiKey: 0, MaxVersion: 8}, {ApiKey: 3, MaxVersion: 8},
			{ApiKey: 18, MaxVersion: 3}, {ApiKey: 22, MaxVersion: 1}, {ApiKey: 32, MaxVersion: 1}}
	case *kmsg.MetadataResponse:
		r.Brokers = []kmsg.MetadataResponseBroker{{Host: "127.0.0.1", Port: int32(m.addr.Port)}}
		r.Topics = []kmsg.MetadataResponseTopic{{Topic: new("t"),
			Partitions: []kmsg.MetadataResponseTopicPartition{{Partition: 0}, {Partition: 1}, {Partition: 2}}}}
	case *kmsg.InitProducerIDResponse:
		m.ids++
		r.ProducerID = m.ids
	case *kmsg.ProduceResponse:
		m.requests++
		r.Topics = []kmsg.ProduceResponseTopic{{Topic: "t"}}
		for _, p := range req.(*kmsg.ProduceRequest).Topics[0].Partitions {
			code := m.append(p.Partition, p.Records)
			fate = min(fate, code)
			r.Topics[0].Partitions = append(r.Topics[0].Partitions,
				kmsg.ProduceResponseTopicPartition{Partition: p.Partition, ErrorCode: code})
		}
	}
	return resp, fate
}

func (m *mock) append(partition int32, v batch.View) int16 {
	var records []batch.Record
	if err := v.Records(func(r batch.Record) error {
		r.Key, r.Value = slices.Clone(r.Key), slices.Clone(r.Value)
		records = append(records, r)
		return nil
	}); err != nil {
		return kerr.CorruptMessage.Code
	}
	code := m.judge(partition, v, records)
	pid, _ := v.Producer()
	sequence, _ := v.Sequence()
	if id := [3]int64{pid, int64(partition), int64(sequence)}; !m.seen[id] &&
		(code == 0 || code == dropAfterStoring) {
		m.seen[id] = true
		for _, r := range records {
			m.stored = append(m.stored, strings.TrimRight(string(r.Value), "."))
		}
	}
	return code
}

// run produces n lines, line i with the value i to partition i%3; special replaces the other fields of some lines.
func (m *mock) run(t *testing.T, timeout time.Duration, n int, special map[int]string) (*Result, error) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	m.addr, m.seen = l.Addr().(*net.TCPAddr), map[[3]int64]bool{}
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			go m.serve(conn)
		}
	}()
	var in strings.Builder
	for i := 1; i <= n; i++ {
		fields, ok := special[i]
		if !ok {
			fields = fmt.Sprintf(`"key":"k","value":"%s"`, (fmt.Sprint(i) + "....")[:5])
		}
		fmt.Fprintf(&in, `{"partition":%d,%s}`+"\n", i%3, fields)
	}
	c := Config{Notice: func(string) {},
		Topic: "t", Acks: -1, Timeout: timeout, Input: recordio.Input{JSON: true, Partition: -1}}
	cl, err := kgo.NewClient(append(c.ClientOptions(), kgo.SeedBrokers(l.Addr().String()))...)
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	return Run(t.Context(), cl, c, strings.NewReader(in.String()))
}

// holds fails unless the lines 1 to n, but for some, are stored once each.
func (m *mock) holds(t *testing.T, n int, but ...int) {
	t.Helper()
	m.mu.Lock()
	defer m.mu.Unlock()
	var want []string
	for i := 1; i <= n; i++ {
		if !slices.Contains(but, i) {
			want = append(want, fmt.Sprint(i))
		}
	}
	if got := slices.Sorted(slices.Values(m.stored)); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		t.Errorf("%d lines are stored, want 1 to %d but %v: %.200s", len(got), n, but, fmt.Sprint(got))
	}
}

func strict(_ int32, v batch.View, records []batch.Record) int16 {
	for _, r := range records {
		switch at := v.Time(r); {
		case r.Key == nil:
			return kerr.InvalidRecord.Code
		case at < 1000 || at > time.Now().Add(time.Hour).UnixMilli():
			return kerr.InvalidTimestamp.Code
		}
	}
	if len(v) > 2000 {
		return kerr.MessageTooLarge.Code
	}
	return 0
}

func TestNothingIsStoredAfterARejectedLine(t *testing.T) {
	for fields, want := range map[string]error{
		`"value":"no key"`:                                kerr.InvalidRecord,
		`"key":"k","value":"v","timestamp":5`:             kerr.InvalidTimestamp,
		`"key":"k","value":"v","timestamp":9000000000000`: kerr.InvalidTimestamp,

		`"key":"k","value":"` + strings.Repeat("x", 2000) + `"`: kerr.MessageTooLarge,
	} {
		m := &mock{judge: strict}
		r, err := m.run(t, time.Minute, 2000, map[int]string{1500: fields})
		if !errors.Is(err, want) || !strings.HasPrefix(err.Error(), "line 1500: ") {
			t.Errorf("%.40s: %v", fields, err)
		}
		m.holds(t, 1499)
		if got := r.Report("stored"); !strings.HasPrefix(got, "lines 1-1499 are stored, no later line is") {
			t.Error(got)
		}
		if m.requests > 40 {
			t.Errorf("%d requests: ordinary lines must travel together", m.requests)
		}
	}
}

func TestFaultOfOnePartitionIsListed(t *testing.T) {
	m := &mock{judge: func(partition int32, _ batch.View, _ []batch.Record) int16 {
		if partition == 0 {
			return kerr.PolicyViolation.Code
		}
		return 0
	}}
	r, err := m.run(t, time.Minute, 9, nil)
	if !errors.Is(err, kerr.PolicyViolation) || !strings.HasPrefix(err.Error(), "line 3: partition 0: ") {
		t.Error(err)
	}
	m.holds(t, 9, 3, 6, 9)
	want := "lines 3, 6 are not stored\nall other lines before line 9 are stored\nno line from 9 on is stored; " +
		"to send all that are not: sed -n '3p;6p;9,$p' INPUT | sekali produce ..."
	if got := r.Report("stored"); got != want {
		t.Error(got)
	}
}

func TestAdviceAccountsForUnknownLines(t *testing.T) {
	r := Result{Records: 3, Next: 9, Missing: []Span{{2, 2}}, Unknown: []Span{{5, 8}}}
	got := r.Report("stored")

	for _, want := range []string{
		"if it has none of them: sed -n '5,8p;' INPUT | sekali produce ...\n",
		"leaves out the lines whose outcome is unknown: sed -n '2p;9,$p' INPUT | sekali produce ...",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("no %q in:\n%s", want, got)
		}
	}
}

func TestRetriesStoreOnce(t *testing.T) {
	for _, fault := range []int16{
		dropAfterStoring, kerr.NotLeaderForPartition.Code, kerr.NotEnoughReplicas.Code, kerr.UnknownProducerID.Code,
	} {
		batches := 0
		m := &mock{judge: func(int32, batch.View, []batch.Record) int16 {
			if batches++; batches == 3 {
				return fault
			}
			return 0
		}}
		if r, err := m.run(t, time.Minute, 50, nil); err != nil || r.Records != 50 || r.Partitions() != 3 {
			t.Errorf("fault %d: %+v, %v", fault, r, err)
		}
		m.holds(t, 50)
	}
}

func TestWaitIsBounded(t *testing.T) {
	for fault, want := range map[int16][2]string{
		noResponse:                  {"no response within 1s", "outcome unknown: lines 2-5 are sent but not acknowledged"},
		kerr.NotEnoughReplicas.Code: {"NOT_ENOUGH_REPLICAS", "line 1 is stored, no later line is"},
	} {
		t.Run(want[0], func(t *testing.T) {
			t.Parallel()
			m := &mock{}
			m.judge = func(int32, batch.View, []batch.Record) int16 {
				if len(m.stored) > 0 {
					return fault
				}
				return 0
			}
			r, err := m.run(t, time.Second, 5, nil)
			if got := r.Report("stored"); err == nil || !strings.Contains(err.Error(), want[0]) ||
				!strings.HasPrefix(got, want[1]) {
				t.Errorf("%v\n%s", err, got)
			}
		})
	}
}
