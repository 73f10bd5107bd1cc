package idmap

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"strconv"
	"strings"
)

const (
	// FilePrefix begins the name of every id file, and of its temporary form.
	FilePrefix = "sekali.ids."
	// StaleFile is an empty file which says that the others may hold ids of records that were given up.
	StaleFile = FilePrefix + "stale"
	// FileIDs is how many positions a full file covers.
	FileIDs = 1 << 16

	fileMagic  = "SEKIDS\x00\x01" // the last two bytes are the version
	runsMagic  = "SEKIDS\x00\x02" // of a newest file that lists runs
	runPrefix  = FilePrefix + "run."
	entryBytes = 32
	sumBytes   = 4
)

// ErrFile means that bytes are no id file of a known version.
var ErrFile = errors.New("idmap: the id file is damaged")

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// File is one id file (docs/format/message-ids.md). The newest file of a partition lists the full ones before it,
// or runs; together they hold the ids as of the newest one's End.
type File struct {
	Newest  bool
	TopicID [16]byte
	Header  string
	End     int64 // the first offset that the checkpoint which wrote the file did not reflect
	Epoch   int32 // the leader epoch of the batch before End; -1: not known
	Oldest  int64 // of the newest: the offset of the oldest settled id; those before it in the files are forgotten
	Full    []FileRef
	Runs    []Run
	Txns    []Txn

	Coverage Coverage // of the newest

	Listed []RunInfo // the runs on disk, oldest first; with any, the file has version 2 and lists no full file
	Marks  []Mark
}

// FileRef names a full file and its checksum.
type FileRef struct {
	Offset int64
	Sum    uint32
}

// Name is the name of the id file of an offset.
func Name(offset int64) string { return fmt.Sprintf("%s%020d", FilePrefix, offset) }

// ParseName is the inverse of Name.
func ParseName(name string) (offset int64, ok bool) {
	digits, ok := strings.CutPrefix(name, FilePrefix)
	offset, err := strconv.ParseInt(digits, 10, 64)
	return offset, ok && err == nil && offset >= 0 && name == Name(offset)
}

// RunName is the name of the file of a run.
func RunName(number int64) string { return fmt.Sprintf("%s%020d", runPrefix, number) }

// ParseRunName is the inverse of RunName.
func ParseRunName(name string) (number int64, ok bool) {
	digits, ok := strings.CutPrefix(name, runPrefix)
	number, err := strconv.ParseInt(digits, 10, 64)
	return number, ok && err == nil && number >= 0 && name == RunName(number)
}

// Sum returns the checksum of a file that Encode has made or Decode has accepted.
func Sum(file []byte) uint32 { return binary.BigEndian.Uint32(file[len(file)-sumBytes:]) }

// Encode returns the bytes of the file.
func (f *File) Encode() []byte {
	size := 128 + len(f.Header) + 12*len(f.Full)
	for _, r := range f.Runs {
		size += 9 + entryBytes*len(r.Entries)
	}

	magic := fileMagic
	if len(f.Listed) > 0 {
		magic = runsMagic
	}

	be := binary.BigEndian
	b := append(make([]byte, 0, size), magic...)
	b = append(appendFlag(b, f.Newest), f.TopicID[:]...)
	b = append(be.AppendUint16(b, uint16(len(f.Header))), f.Header...)
	b = be.AppendUint32(be.AppendUint64(b, uint64(f.End)), uint32(f.Epoch))
	b = be.AppendUint32(be.AppendUint64(b, uint64(f.Oldest)), uint32(len(f.Full)))
	for _, r := range f.Full {
		b = be.AppendUint32(be.AppendUint64(b, uint64(r.Offset)), r.Sum)
	}

	dates := append(f.Coverage.asDates(), f.Runs...)
	b = be.AppendUint32(b, uint32(len(dates)))
	for _, r := range dates {
		b = appendEntries(appendFlag(be.AppendUint32(b, r.Second), r.Guessed), r.Entries)
	}

	b = be.AppendUint32(b, uint32(len(f.Txns)))
	for _, x := range f.Txns {
		b = appendEntries(be.AppendUint16(be.AppendUint64(b, uint64(x.PID)), uint16(x.Epoch)), x.Entries)
	}

	if magic == runsMagic {
		b = f.appendListing(b)
	}
	return be.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

func appendFlag(b []byte, flag bool) []byte {
	if flag {
		return append(b, 1)
	}
	return append(b, 0)
}

func appendEntries(b []byte, entries []Entry) []byte {
	be := binary.BigEndian
	b = be.AppendUint32(b, uint32(len(entries)))
	for i := range entries {
		e := &entries[i]
		b = be.AppendUint64(be.AppendUint64(b, e.Digest[0]), e.Digest[1])
		b = be.AppendUint64(be.AppendUint64(b, e.Content), uint64(e.Offset))
	}
	return b
}

// Decode reads an id file. Its errors wrap ErrFile, and it takes no more memory than a small multiple of len(b).
func Decode(b []byte) (*File, error) {
	listsRuns := bytes.HasPrefix(b, []byte(runsMagic))
	known := listsRuns || bytes.HasPrefix(b, []byte(fileMagic))
	if len(b) < len(fileMagic)+sumBytes || !known {
		return nil, fmt.Errorf("%w: it does not begin as one", ErrFile)
	}
	if Sum(b) != crc32.Checksum(b[:len(b)-sumBytes], castagnoli) {
		return nil, fmt.Errorf("%w: checksum mismatch", ErrFile)
	}

	r := reader{rest: b[len(fileMagic) : len(b)-sumBytes]}
	f := &File{Newest: r.flag()}
	copy(f.TopicID[:], r.take(len(f.TopicID)))
	f.Header = string(r.take(int(r.number(2))))
	f.End = int64(r.number(8))
	f.Epoch = int32(r.number(4))
	f.Oldest = int64(r.number(8))

	for n := r.count(12); n > 0; n-- {
		f.Full = append(f.Full, FileRef{r.offset(f.End), uint32(r.number(4))})
	}
	for n := r.count(9); n > 0; n-- {
		f.Runs = append(f.Runs, Run{Stamp{uint32(r.number(4)), r.flag()}, r.entries(f.End)})
	}
	f.Coverage, f.Runs = cutCoverage(f.Runs)
	for n := r.count(14); n > 0; n-- {
		f.Txns = append(f.Txns, Txn{Producer{int64(r.number(8)), int16(r.number(2))}, r.entries(f.End)})
	}
	if listsRuns {
		r.listing(f)
	}

	if r.bad || len(r.rest) > 0 || f.End < 0 {
		return nil, fmt.Errorf("%w: its parts do not fit together", ErrFile)
	}
	return f, nil
}

// reader gives zeros once it has failed.
type reader struct {
	rest []byte
	bad  bool
}

func (r *reader) take(n int) (b []byte) {
	r.bad = r.bad || n > len(r.rest)
	if !r.bad {
		b, r.rest = r.rest[:n], r.rest[n:]
	}
	return b
}

func (r *reader) number(size int) (n uint64) {
	for _, c := range r.take(size) {
		n = n<<8 | uint64(c)
	}
	return n
}

func (r *reader) flag() bool {
	n := r.number(1)
	r.bad = r.bad || n > 1
	return n == 1
}

// count reads the length of a list whose elements have at least size bytes.
func (r *reader) count(size uint64) int {
	n := r.number(4)
	r.bad = r.bad || n*size > uint64(len(r.rest))
	if r.bad {
		return 0
	}
	return int(n)
}

func (r *reader) offset(end int64) int64 {
	n := int64(r.number(8))
	r.bad = r.bad || n < 0 || n >= end
	return n
}

func (r *reader) entries(end int64) []Entry {
	be := binary.BigEndian
	entries := make([]Entry, r.count(entryBytes))
	for i := range entries {
		b := r.take(entryBytes - 8)
		if r.bad {
			return nil
		}
		entries[i] = Entry{Digest{be.Uint64(b), be.Uint64(b[8:])}, be.Uint64(b[16:]), r.offset(end)}
	}
	return entries
}
