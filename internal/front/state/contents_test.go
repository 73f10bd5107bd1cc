package state

import (
	"errors"
	"fmt"
	"reflect"
	"runtime"
	"strings"
	"testing"

	"sekali/batch"
	"sekali/internal/front"
)

// sample is stored data of version 1, so every later release must read it.
const sample = `{"version":1,"group":"bank","input":"payments","offsets":[4,-1,17],` +
	`"keys":2,"sum":"12184231555615864663"}`

func (c *contents) take(key string, value []byte) {
	c.apply(&front.Lent{Record: &batch.Record{Key: []byte(key), Value: value}, Offset: max(c.next, 0)})
	c.settle()
}

// sampleValues has read the records that the sample describes.
func sampleValues() *contents {
	c := newContents()
	c.take("ana", []byte("5"))
	c.take("citra", []byte("9"))
	c.take("budi", []byte{})
	c.take("ana", []byte("1700"))
	c.take("citra", nil)
	return &c
}

func TestSampleIsReadAndWrittenAlike(t *testing.T) {
	c := sampleValues()
	c.take(checkpointKey, []byte(sample))

	got, err := c.verify()
	want := checkpoint{Version: 1, Group: "bank", Input: "payments", Offsets: []int64{4, -1, 17}, digest: c.digest}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Fatalf("read %+v and %v, want %+v", got, err, want)
	}
	if written := string(want.encode()); written != sample {
		t.Errorf("wrote %s, want %s", written, sample)
	}
}

func TestOnlyTheStateOfTheCheckpointVerifies(t *testing.T) {
	for name, harm := range map[string]func(*contents){
		"another value":         func(c *contents) { c.take("ana", []byte("1701")) },
		"a deleted empty value": func(c *contents) { c.take("budi", nil) },
		"a further key":         func(c *contents) { c.take("citra", []byte{}) },
		"the same bytes, divided elsewhere": func(c *contents) {
			c.take("ana", nil)
			c.take("ana1", []byte("700"))
		},
		"a deleted checkpoint":    func(c *contents) { c.take(checkpointKey, nil) },
		"a checkpoint of no form": func(c *contents) { c.take(checkpointKey, []byte("{}")) },
		"a write after accept": func(c *contents) {
			c.take(checkpointKey, []byte(acceptValue))
			c.take("ana", []byte("1"))
		},
		"a checkpoint that may be of another log": (*contents).doubt,
	} {
		c := sampleValues()
		c.take(checkpointKey, []byte(sample))
		harm(c)
		if _, err := c.verify(); err == nil || errors.Is(err, errNewer) {
			t.Errorf("%s: the error is %v", name, err)
		}
	}
}

func TestALaterVersionIsToldFromDamage(t *testing.T) {
	if _, err := parseCheckpoint([]byte(`{"offsets":{"0":4},"version":2}`)); !errors.Is(err, errNewer) {
		t.Fatal(err)
	}
}

// The collector lets the heap grow to twice what is in use, so that is the peak.
func TestCountedMemoryIsNearThePeak(t *testing.T) {
	inUse := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}

	for _, size := range []struct{ keys, value int }{{60_000, 8}, {110_000, 8}, {2000, 5000}} {
		before, c, value := inUse(), newContents(), make([]byte, size.value)
		for n := range 2 * size.keys {
			c.take(fmt.Sprintf("%012d", n%size.keys), value)
		}

		if peak := 2 * (inUse() - before); peak > c.memory*3/2 || peak < c.memory*2/3 {
			t.Errorf("%+v counts %d bytes, and needs %d", size, c.memory, peak)
		}
		runtime.KeepAlive(c.entries)
	}
}

func FuzzCheckpoint(f *testing.F) {
	negative := strings.Replace(sample, "-1", "-2", 1)
	for _, seed := range []string{sample, negative, acceptValue, "", "null", `{"version":2}`} {
		f.Add([]byte(seed))
	}

	f.Fuzz(func(t *testing.T, value []byte) {
		p, err := parseCheckpoint(value)
		if err != nil {
			return
		}
		if p.Group == "" || p.offset(0) < -1 {
			t.Fatalf("%q passes as %+v", value, p)
		}
		if again, err := parseCheckpoint(p.encode()); err != nil || !reflect.DeepEqual(again, p) {
			t.Fatalf("%+v is read again as %+v and %v", p, again, err)
		}
	})
}
