package journal

import (
	"bytes"
	"encoding/hex"
	"errors"
	"reflect"
	"strings"
	"testing"

	"sekali/batch"
	"sekali/internal/mirror/target"
)

// The samples are written out, so that a change of the format fails the tests.
const (
	sampleID       = "000102030405060708090a0b0c0d0e0f"
	sampleStateKey = "0101" + "0000000000000009" + "0000000000000400"
	sampleGapKey   = "0103" + "0000000000000002" + "0000000000000400" + sampleID + "00000007"
	sampleState    = `{"generation":5,"time":"2026-01-02T03:04:05Z","source_cluster":"c",` +
		`"scope":{"topics":"a|b","exclude_groups":"x","no_acls":true,"loose":true},` +
		`"topics":[{"name":"a","source_id":"` + sampleID + `","target_id":"` + sampleID + `","failed":"f",` +
		`"deleted":true,"partitions":[{"end":3,"stored":8,"from":2,"limit":5,"start":1,"commit":[77],` +
		`"fresh":6,"id_floor":1,"lag":4}]}],"cut":{"time":"2026-01-02T03:04:04Z","after":4,` +
		`"transactions":[{"id":"t","producer_id":77,"commit":true,"token":"k"}]},` +
		`"offsets":[{"group":"/w==","topic":"a","partition":0,"offset":2,"metadata":"/g==","permanent":true}],` +
		`"applied":3,"progress":{"offsets":1,"bytes":2,"cuts":3,"dropped_rounds":4,"skipped":5,"converted":6,` +
		`"journal_bytes":7,"bytes_per_second":8,"seconds_left":9},` +
		`"promotion":{"step":2,"accepted":["r"],"switch":true,"offset_ends":[1]}}`
)

var sampleGap = target.AppendSeal(target.AppendFiller(nil, 3, 7), 7, 0)

func unhex(text string) []byte {
	b, err := hex.DecodeString(text)
	if err != nil {
		panic(err)
	}
	return b
}

// recode decodes a record at offset 9, and encodes it again.
func recode(key, value []byte) (e Entry, newKey, newValue []byte, err error) {
	var b batch.Builder
	b.Add(batch.Record{Key: key, Value: value})
	v := b.Done(0, -1, -1, -1)
	v.Stamp(9, 0)
	if e, err = decode(v); err != nil {
		return e, nil, nil, err
	}
	var s *State
	if e.Chunks != nil {
		e.encodeChunks()
	} else if s, err = e.state(); err == nil {
		err = e.encodeState(s)
	}
	if err == nil {
		err = e.raw.Records(func(r batch.Record) error {
			newKey, newValue = bytes.Clone(r.Key), bytes.Clone(r.Value)
			return nil
		})
	}
	return e, newKey, newValue, err
}

func TestSamples(t *testing.T) {
	_, key, value, err := recode(unhex(sampleStateKey), []byte(sampleState))
	if err != nil || hex.EncodeToString(key) != sampleStateKey || string(value) != sampleState {
		t.Errorf("%x, %s, %v", key, value, err)
	}
	e, key, _, err := recode(unhex(sampleGapKey), sampleGap)
	want := []Chunk{{Topic: ID(unhex(sampleID)), Partition: 7, Base: 3, Next: 8, Batches: sampleGap, Gap: true}}
	if err != nil || hex.EncodeToString(key) != sampleGapKey || !reflect.DeepEqual(e.Chunks, want) {
		t.Errorf("%x, %+v, %v", key, e.Chunks, err)
	}
}

func TestUnknownEntriesAreRejected(t *testing.T) {
	for name, c := range map[string][2]string{
		"version":      {"02" + sampleStateKey[2:], sampleState},
		"kind":         {"0109" + sampleGapKey[4:], string(sampleGap)},
		"field":        {sampleStateKey, `{"new":1}`},
		"step":         {sampleStateKey, `{"promotion":{"step":6}}`},
		"ends":         {sampleStateKey, strings.Replace(sampleState, `"stored":8`, `"stored":2`, 1)},
		"header":       {sampleStateKey, strings.Replace(sampleState, `"lag":4`, `"last":"AA=="`, 1)},
		"no batch":     {sampleGapKey, ""},
		"short batch":  {sampleGapKey, string(sampleGap[:len(sampleGap)-1])},
		"out of order": {sampleGapKey, string(sampleGap) + string(sampleGap)},
	} {
		if _, _, _, err := recode(unhex(c[0]), []byte(c[1])); !errors.Is(err, ErrFormat) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func FuzzEntry(f *testing.F) {
	f.Add(unhex(sampleStateKey), []byte(sampleState))
	f.Add(unhex(sampleGapKey), sampleGap)
	f.Fuzz(func(t *testing.T, key, value []byte) {
		e, newKey, newValue, err := recode(key, value)
		if err != nil {
			return
		}
		if !bytes.Equal(newKey, key) || e.Chunks != nil && !bytes.Equal(newValue, value) {
			t.Fatalf("it is written as %x, %x", newKey, newValue)
		}
		if _, _, _, err := recode(newKey, newValue); err != nil {
			t.Fatalf("what was written cannot be read: %v", err)
		}
	})
}

func TestFilter(t *testing.T) {
	for _, c := range []struct {
		pattern, topic string
		want           bool
	}{
		{"", "orders", true}, {"", "__own", false}, {".*", "__own", true}, {"a|b", "ab", false}, {"a|ab", "ab", true},
		{".*", "__consumer_offsets", false}, {".*", "__mirror.dr", false}, {"a", "copied", true},
	} {
		s := State{Scope: Scope{Topics: c.pattern}, Topics: []Topic{{Name: "copied", Partitions: []Partition{{}}}}}
		if f, err := s.Filter(); err != nil || f.Topic(c.topic) != c.want {
			t.Errorf("%+v: %v", c, err)
		}
	}
	if _, err := (&State{Scope: Scope{Topics: "a)|(b"}}).Filter(); err == nil {
		t.Error("a pattern escapes its anchors")
	}
}
