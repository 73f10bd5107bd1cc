package journal

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"time"

	"sekali/batch"
	"sekali/internal/mirror/retry"
)

const (
	version = 1

	kindState = 1
	kindHeld  = 2
	kindGap   = 3

	stateKeyLen = 18
	chunkKeyLen = stateKeyLen + 20
)

// ErrDamaged means that held batches were in an entry that is lost.
var ErrDamaged = retry.Final(errors.New("the mirror's journal is damaged"))

// ErrFormat means that the journal has an entry that this release cannot read.
var ErrFormat = retry.Final(errors.New("the mirror's journal is damaged, or was written by a newer release"))

// Chunk is consecutive batches of one partition.
type Chunk struct {
	Topic      ID // on the target, so that a topic which is copied anew gets nothing of the old copy
	Partition  int32
	Base, Next int64 // the offsets that the batches cover
	Batches    []byte
	// Gap marks the fillers and the seal that stand for records which the source deleted before they were copied. All
	// records before them are deleted when they enter the partition.
	Gap bool
}

// Entry is one batch of the journal.
type Entry struct {
	Offset, Next int64
	Chunks       []Chunk // none in a state
	Lost         bool    // it is damaged, or was given up by a repair

	stateAt  int64 // the offset of the latest state, which may be this entry
	position int64 // the size of all entries that were ever written before it
	raw      batch.View
}

func (e *Entry) key(kind byte) []byte {
	key := binary.BigEndian.AppendUint64([]byte{version, kind}, uint64(e.stateAt))
	return binary.BigEndian.AppendUint64(key, uint64(e.position))
}

func (e *Entry) finish(b *batch.Builder, codec uint8) {
	e.raw = b.Done(batch.Attrs(codec), -1, -1, -1)
	e.raw.Stamp(e.Offset, 0)
	e.Next = e.raw.LastOffset() + 1
}

func (e *Entry) encodeState(s *State) error {
	value, err := json.Marshal(s)
	if err != nil {
		return err
	}
	notes, err := s.encodeNotes()
	if err != nil {
		return err
	}

	b := batch.Builder{BaseTime: time.Now().UnixMilli()}
	b.Add(batch.Record{Key: e.key(kindState), Value: value, Headers: []batch.Header{{Key: notesHeader, Value: notes}}})
	if b.Len() > batch.DecodedMax {
		return fmt.Errorf("the state of %d topics and %d group offsets exceeds %d bytes; "+
			"mirror fewer topics, or use --exclude-groups", len(s.Topics), len(s.Offsets), batch.DecodedMax)
	}
	e.finish(&b, batch.Snappy)
	return nil
}

func (e *Entry) encodeChunks() {
	const overhead = chunkKeyLen + 32
	b := batch.Builder{BaseTime: time.Now().UnixMilli()}
	size := 0
	for _, c := range e.Chunks {
		size += overhead + len(c.Batches)
	}
	b.Grow(size)

	for _, c := range e.Chunks {
		kind := byte(kindHeld)
		if c.Gap {
			kind = kindGap
		}
		key := binary.BigEndian.AppendUint32(append(e.key(kind), c.Topic[:]...), uint32(c.Partition))
		b.Add(batch.Record{Key: key, Value: c.Batches})
	}
	e.finish(&b, batch.None)
}

// decode reads a valid batch, but not the content of a state. The entry shares the memory of v.
func decode(v batch.View) (Entry, error) {
	e := Entry{Offset: v.BaseOffset(), Next: v.LastOffset() + 1, stateAt: -1, raw: v}
	err := v.Records(e.decodeRecord)
	if err == nil && (e.stateAt < 0 || e.stateAt > e.Offset || e.Next <= e.Offset) {
		err = errors.New("it points to no state")
	}
	if err != nil {
		return Entry{}, fmt.Errorf("%w: offset %d: %w", ErrFormat, e.Offset, err)
	}
	return e, nil
}

func (e *Entry) decodeRecord(r batch.Record) error {
	if len(r.Key) < stateKeyLen || r.Key[0] != version {
		return errors.New("unknown version")
	}

	kind := r.Key[1]
	e.stateAt = int64(binary.BigEndian.Uint64(r.Key[2:]))
	e.position = int64(binary.BigEndian.Uint64(r.Key[10:]))
	if kind == kindState && len(r.Key) == stateKeyLen && e.stateAt == e.Offset && e.raw.Count() == 1 {
		return nil
	}

	isChunk := (kind == kindHeld || kind == kindGap) && len(r.Key) == chunkKeyLen && e.stateAt != e.Offset
	// Only the records of an uncompressed batch outlive this call.
	if !isChunk || e.raw.Attrs().Codec() != batch.None {
		return errors.New("unknown kind of record")
	}

	c := Chunk{
		Topic: ID(r.Key[stateKeyLen:]), Partition: int32(binary.BigEndian.Uint32(r.Key[chunkKeyLen-4:])),
		Batches: r.Value, Gap: kind == kindGap,
	}

	// The chunk's offsets are those of its batches, of which there must be at least one.
	for rest, first := r.Value, true; first || len(rest) > 0; first = false {
		v, tail, err := batch.Next(rest)
		if err != nil {
			return err
		}
		if first {
			c.Base, c.Next = v.BaseOffset(), v.BaseOffset()
		}
		if c.Partition < 0 || c.Base < 0 || v.BaseOffset() != c.Next || v.LastOffset() < c.Next ||
			v.LastOffset() == math.MaxInt64 {
			return errors.New("its batches are not consecutive")
		}
		c.Next = v.LastOffset() + 1
		rest = tail
	}

	e.Chunks = append(e.Chunks, c)
	return nil
}

// state decodes the content of a state. An unknown field is an error, since it might change what a promotion must do.
func (e *Entry) state() (*State, error) {
	s := new(State)
	err := e.raw.Records(func(r batch.Record) error {
		d := json.NewDecoder(bytes.NewReader(r.Value))
		d.DisallowUnknownFields()
		if err := d.Decode(s); err != nil {
			return err
		}

		var notes []byte
		for _, h := range r.Headers {
			if h.Key == notesHeader {
				notes = h.Value
			}
		}
		return s.decodeNotes(notes)
	})
	if err == nil {
		err = s.validate()
	}
	if err != nil {
		return nil, fmt.Errorf("%w: offset %d: %w", ErrFormat, e.Offset, err)
	}
	return s, nil
}

func (s *State) validate() error {
	if s.Promotion.Step < NotBegun || s.Promotion.Step > Done {
		return errors.New("unknown step of a promotion")
	}

	for _, t := range s.Topics {
		for i, p := range t.Partitions {
			badHeader := p.Last != nil && len(p.Last) != batch.HeaderLen
			if min(p.End, p.From, p.Limit, p.Start) < 0 || p.Stored < p.End || badHeader {
				return fmt.Errorf("impossible state of %s-%d", t.Name, i)
			}
		}
	}
	return nil
}
