package idmap

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"reflect"
	"testing"
)

func sampleFile() *File {
	return &File{
		Newest: true, TopicID: [16]byte{1, 2}, Header: "message-id", End: 70_000, Epoch: 3, Oldest: 12,
		Full: []FileRef{{Offset: 10, Sum: 0xfeedface}},
		Runs: []Run{
			{Stamp{1_700_000_000, true}, []Entry{{Digest{1, 2}, 3, 69_000}}},
			{Stamp{1_700_000_001, false}, []Entry{{Digest{4, 5}, 6, 69_001}, {Digest{7, 8}, 9, 68_000}}},
		},
		Txns: []Txn{{Producer{77, 2}, []Entry{{Digest{10, 11}, 12, 69_999}}}},
	}
}

func sampleWithRuns() *File {
	f := sampleFile()
	f.Full = nil
	f.Coverage = Coverage{WindowMs: 315_360_000_000, Limited: true}
	f.Listed = []RunInfo{{Number: 7, Secret: 9, IDs: 500, Pages: 5, Low: 2, High: 600, First: 10, Last: 20, Serial: 4}}
	f.Marks = []Mark{{Stamp: Stamp{20, true}, Since: 19, Count: 400, Low: 100, High: 600, Serial: 3}}
	return f
}

func TestAFileWithRunsHasVersion2(t *testing.T) {
	b := sampleWithRuns().Encode()
	if f, err := Decode(b); err != nil || !reflect.DeepEqual(f, sampleWithRuns()) || b[7] != 2 {
		t.Fatalf("version %d: %+v, %v", b[7], f, err)
	}

	for name, spoil := range map[string]func(*File){
		"a full file":      func(f *File) { f.Full = sampleFile().Full },
		"not the newest":   func(f *File) { f.Newest = false },
		"an even secret":   func(f *File) { f.Listed[0].Secret++ },
		"two secrets":      func(f *File) { f.Listed = append(f.Listed, RunInfo{Secret: 1, IDs: 1, Pages: 1}) },
		"a run of nothing": func(f *File) { f.Listed[0].IDs = 0 },
		"a run too late":   func(f *File) { f.Listed[0].High = f.End },
		"an empty mark":    func(f *File) { f.Marks[0].Count = 0 },
	} {
		f := sampleWithRuns()
		spoil(f)
		if _, err := Decode(f.Encode()); !errors.Is(err, ErrFile) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestRunNames(t *testing.T) {
	number, ok := ParseRunName("sekali.ids.run.00000000000000000042")
	_, plain := ParseName(RunName(42))
	_, run := ParseRunName(Name(42))
	if number != 42 || !ok || plain || run {
		t.Errorf("%d, %t, %t, %t", number, ok, plain, run)
	}
}

func TestAFileIsReadWholeOrNotAtAll(t *testing.T) {
	b := sampleFile().Encode()
	if f, err := Decode(b); err != nil || !reflect.DeepEqual(f, sampleFile()) || Sum(b) != 0x8c55481c {
		t.Fatalf("%d bytes, checksum %#x: %+v, %v", len(b), Sum(b), f, err)
	}
	for i := range b {
		flipped := bytes.Clone(b)
		flipped[i] ^= 0x10
		for _, bad := range [][]byte{b[:i], flipped} {
			if _, err := Decode(bad); !errors.Is(err, ErrFile) {
				t.Fatalf("cut or changed at %d: %v", i, err)
			}
		}
	}
}

func TestFileNames(t *testing.T) {
	for name, want := range map[string]bool{
		"sekali.ids.00000000000000000042": true, "sekali.ids.00000000000000000042.tmp": false, "sekali.ids.42": false,
		"sekali.ids.-0000000000000000042": false, "00000000000000000042": false,
	} {
		if at, ok := ParseName(name); ok != want || ok && at != 42 {
			t.Errorf("%s: %d, %v", name, at, ok)
		}
	}
}

// FuzzIDFile gives its input the right checksum, so that it reaches the parser.
func FuzzIDFile(f *testing.F) {
	for _, file := range []*File{sampleFile(), sampleWithRuns(), {}} {
		b := file.Encode()
		f.Add(b[:len(b)-sumBytes])
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		b := binary.BigEndian.AppendUint32(bytes.Clone(body), crc32.Checksum(body, castagnoli))
		file, err := Decode(b)
		if err != nil {
			return
		}
		if !bytes.Equal(file.Encode(), b) {
			t.Fatalf("%+v is encoded differently", file)
		}
		table := new(Table)
		table.RestoreMarks(file.Marks)
		table.Restore(file.Runs, file.Txns)
		for _, x := range file.Txns {
			table.Commit(x.PID, file.End, Stamp{})
		}
		if table.Shrink(0, nil); table.Len() != 0 || table.Floor(file.End) != file.End {
			t.Fatalf("%d ids are left, floor %d", table.Len(), table.Floor(file.End))
		}
	})
}
