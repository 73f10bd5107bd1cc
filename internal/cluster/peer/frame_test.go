package peer

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"math"
	"reflect"
	"runtime"
	"strings"
	"testing"

	"sekali/internal/base/buf"
)

// populate gives every field of v a value of its own, so that a field missing from its fields method shows.
func populate(t testing.TB, v reflect.Value, n *int64) {
	*n++
	switch v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			populate(t, v.Field(i), n)
		}
	case reflect.Slice, reflect.Array:
		if v.Kind() == reflect.Slice {
			size := 2
			if v.Type().Elem().Kind() == reflect.Slice {
				size = 1 // parts arrive joined
			}
			v.Set(reflect.MakeSlice(v.Type(), size, size))
		}
		for i := range v.Len() {
			populate(t, v.Index(i), n)
		}
	case reflect.Int32:
		v.SetInt(math.MinInt32 + *n)
	case reflect.Int64:
		v.SetInt(math.MaxInt64 - *n)
	case reflect.Uint8:
		v.SetUint(uint64(*n%255 + 1))
	case reflect.Bool:
		v.SetBool(true)
	case reflect.String:
		v.SetString(strings.Repeat("n", int(*n)))
	case reflect.Func:
	default:
		t.Fatalf("no test value for a field of type %v", v.Type())
	}
}

func samples(t testing.TB) []Message {
	all := []Message{new(Heartbeat), new(Replication)}
	for _, m := range all {
		populate(t, reflect.ValueOf(m).Elem(), new(int64))
	}
	return append(all, new(Heartbeat), new(Replication), &Replication{Batches: []Batches{{High: 3}}})
}

func mustEncode(t testing.TB, m Message) []byte {
	t.Helper()
	frame, err := Encode(m)
	if err != nil {
		t.Fatal(err)
	}
	return frame
}

// decode returns a message that keeps its buffer and can be compared.
func decode(frame []byte) (Message, error) {
	m, err := Decode(bytes.NewReader(frame), buf.New(1))
	if r, ok := m.(*Replication); ok {
		r.Release = nil
	}
	return m, err
}

func header(k kind, fields, payload uint32) []byte {
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32([]byte{byte(k)}, fields), payload)
}

func TestEveryFieldSurvivesItsFrame(t *testing.T) {
	for _, m := range samples(t) {
		frame := mustEncode(t, m)
		if got, err := decode(frame); err != nil || !reflect.DeepEqual(got, m) {
			t.Errorf("got %+v, %v\nwant %+v", got, err, m)
		}
		for n := range frame {
			if _, err := decode(frame[:n]); err == nil {
				t.Fatalf("%T cut to %d of %d bytes was accepted", m, n, len(frame))
			}
		}
	}
}

func TestFrameBytesAreStable(t *testing.T) {
	m := &Replication{Revision: 5, Batches: []Batches{
		{TP: TP{Topic: [16]byte{0: 'T'}, Partition: 2}, Epoch: 1, High: -1, Parts: [][]byte{{'a'}, nil, {'b', 'c'}}},
	}}
	want := "\x05\x00\x00\x00\x28\x00\x00\x00\x03" + "\x02\x0a" + "\x0d\x24" +
		"\x03\x14T" + strings.Repeat("\x00", 18) + "\x02" + "\x04\x02" + "\x0c\x01" +
		"\x11\x08\x00\x00\x00\x00\x00\x00\x00\x03" + "abc"
	if got := mustEncode(t, m); string(got) != want {
		t.Errorf("got  %q\nwant %q", got, want)
	}
}

// later is a Replication as a later version might send it.
type later struct {
	batches, novel []laterBatches
	acks           []Ack
}

type laterBatches struct {
	Batches
	extra []byte
	note  string
}

func (e *laterBatches) fields(c *codec) {
	e.Batches.fields(c)
	c.payload(900, &e.extra)
	c.text(901, &e.note)
}

func (*later) kind() kind { return kindReplication }

func (m *later) fields(c *codec) {
	list(c, 0, &m.novel)
	list(c, 6, &m.batches)
	list(c, 7, &m.acks)
	list(c, 900, &m.novel)
}

func TestUnknownFieldsAndKindsAreSkipped(t *testing.T) {
	want := &Replication{
		Batches: []Batches{{High: 1, Parts: [][]byte{[]byte("one")}}, {High: 2, Parts: [][]byte{[]byte("two")}}},
		Acks:    []Ack{{Durable: 7}},
	}
	stream := append(header(200, 2, 1), "xyz"...)
	stream = append(stream, header(kindPing, 0, 0)...)
	stream = append(stream, mustEncode(t, &later{
		novel:   []laterBatches{{extra: []byte("novel")}},
		batches: []laterBatches{{want.Batches[0], []byte("extra"), "note"}, {want.Batches[1], nil, "note"}},
		acks:    want.Acks,
	})...)
	if got, err := decode(stream); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestInvalidFrames(t *testing.T) {
	frame := func(k kind, fields string) []byte { return append(header(k, uint32(len(fields)), 0), fields...) }
	tp := "\x03\x14" + strings.Repeat("\x00", 20)
	for name, b := range map[string][]byte{
		"fields past the limit":  header(kindReplication, FieldsMax+1, 0),
		"payload past the limit": header(kindReplication, 0, PayloadMax+1),
		"unknown kind past it":   header(200, 0, math.MaxUint32),
		"too many entries":       frame(kindHeartbeat, strings.Repeat("\x06\x02", EntriesMax+1)),
		"entry without address":  frame(kindReplication, "\x05\x00"),
		"length past the end":    frame(kindReplication, "\x05\x7f"),
		"bytes for a number":     frame(kindReplication, "\x03\x00"),
		"number too wide":        frame(kindHeartbeat, "\x06\xff\xff\xff\xff\x7f"),
		"payload past its end":   frame(kindReplication, "\x0d\x20"+tp+"\x11\x08\x00\x00\x00\x00\x00\x00\x00\x01"),
	} {
		if _, err := decode(b); !errors.Is(err, ErrFrame) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if _, err := Encode(&Heartbeat{Unheard: make([]int32, EntriesMax+1)}); !errors.Is(err, ErrFrame) {
		t.Errorf("encoding too many entries: %v", err)
	}
}

func TestLargestBatchIsWithinTheLimitsAndAllocatedAsItArrives(t *testing.T) {
	mebibyte := make([]byte, 1<<20)
	parts := make([][]byte, 2048)
	for i := range parts {
		parts[i] = mebibyte
	}
	head, err := new(codec).encode(nil, &Replication{Batches: []Batches{{Parts: parts}}})
	if err != nil {
		t.Fatal(err)
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, err = decode(append(head, "and no more"...))
	runtime.ReadMemStats(&after)
	if got := after.TotalAlloc - before.TotalAlloc; !errors.Is(err, io.ErrUnexpectedEOF) || got > 2*trusted {
		t.Errorf("allocated %d bytes, then %v", got, err)
	}
}

func FuzzFrame(f *testing.F) {
	for _, m := range samples(f) {
		f.Add(mustEncode(f, m))
	}
	f.Fuzz(func(t *testing.T, frame []byte) {
		m, err := decode(frame)
		if err != nil {
			return
		}
		if again, err := decode(mustEncode(t, m)); err != nil || !reflect.DeepEqual(again, m) {
			t.Errorf("%+v became %+v, %v", m, again, err)
		}
	})
}
