package checkpoint

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"
)

// Line is one entry of a checkpoint file and where it begins.
type Line struct {
	Pos    int64
	Fields []string
}

// Fault is a text file that does not say what it must, and where.
type Fault struct {
	Pos int64
	Why string
}

// Error is the reason and the byte position.
func (e *Fault) Error() string { return fmt.Sprintf("position %d: %s", e.Pos, e.Why) }

// Parse reads the frame all of Kafka's checkpoint files have: a line with the version 0, one with the number
// of entries, then so many lines of the given number of fields. An empty file has no entries. The entries before a
// fault are returned with it.
func Parse(b []byte, fields int) (lines []Line, fault *Fault) {
	if len(b) == 0 {
		return nil, nil
	}

	// The checksum is tested last, so that a fault with a position takes precedence.
	defer func(all []byte) {
		if err := Check(all); err != nil && fault == nil {
			fault = &Fault{0, err.Error()}
		}
	}(b)

	count := int64(-1)
	pos := int64(0)
	for n := 0; len(b) > 0; n++ {
		line, rest, ended := bytes.Cut(b, []byte{'\n'})
		text := strings.TrimRight(string(line), "\r")
		switch {
		case !ended:
			return lines, &Fault{pos, "the last line does not end"}
		case n == 0 && strings.TrimSpace(text) != "0":
			return nil, &Fault{pos, "version " + strconv.Quote(Clip(text)) + ", not 0"}
		case n == 1:
			c, err := strconv.ParseUint(strings.TrimSpace(text), 10, 31)
			if err != nil {
				return nil, &Fault{pos, strconv.Quote(Clip(text)) + " is no number of entries"}
			}
			count = int64(c)
		case n > 1:
			f := strings.Fields(text)
			if len(f) != fields {
				return lines, &Fault{pos, fmt.Sprintf("%q has %d fields, not %d", Clip(text), len(f), fields)}
			}
			lines = append(lines, Line{pos, f})
		}

		pos += int64(len(line)) + 1
		b = rest
	}

	if count < 0 {
		return nil, &Fault{pos, "no count"}
	}
	if int64(len(lines)) != count {
		return lines, &Fault{pos, fmt.Sprintf("%d entries, the second line says %d", len(lines), count)}
	}
	return lines, nil
}

// Clip keeps what is shown of a damaged line short.
func Clip(s string) string {
	const most = 80
	if len(s) > most {
		return s[:most] + "..."
	}
	return s
}

// Offset is one entry of an offset file.
type Offset struct {
	Pos       int64
	Topic     string
	Partition int32
	Offset    int64
}

// DecodeOffsets reads recovery-point-offset-checkpoint and its like.
func DecodeOffsets(b []byte) (out []Offset, fault *Fault) {
	lines, fault := Parse(b, 3)

	type key struct {
		topic     string
		partition int32
	}
	seen := map[key]bool{}
	for _, l := range lines {
		n, err1 := strconv.ParseUint(l.Fields[1], 10, 31)
		at, err2 := strconv.ParseInt(l.Fields[2], 10, 64)
		k := key{l.Fields[0], int32(n)}
		switch {
		case err1 != nil || err2 != nil || at < 0:
			return out, &Fault{l.Pos, "partition " + strconv.Quote(Clip(l.Fields[1])) + ", offset " +
				strconv.Quote(Clip(l.Fields[2]))}
		case seen[k]:
			return out, &Fault{l.Pos, fmt.Sprintf("%s %d occurs twice", k.topic, k.partition)}
		}

		seen[k] = true
		out = append(out, Offset{l.Pos, k.topic, k.partition, at})
	}
	return out, fault
}

// Epoch is one entry of leader-epoch-checkpoint: a leader epoch and the offset of its first batch.
type Epoch struct {
	Pos   int64
	Epoch int32
	Start int64
}

// DecodeEpochs reads leader-epoch-checkpoint: epochs and offsets both rise.
func DecodeEpochs(b []byte) (out []Epoch, fault *Fault) {
	lines, fault := Parse(b, 2)
	for _, l := range lines {
		epoch, err1 := strconv.ParseInt(l.Fields[0], 10, 32)
		start, err2 := strconv.ParseInt(l.Fields[1], 10, 64)
		if err1 != nil || err2 != nil || epoch < 0 || start < 0 {
			return out, &Fault{l.Pos, "epoch " + strconv.Quote(Clip(l.Fields[0])) + ", offset " +
				strconv.Quote(Clip(l.Fields[1]))}
		}
		if n := len(out); n > 0 && (int32(epoch) <= out[n-1].Epoch || start <= out[n-1].Start) {
			return out, &Fault{l.Pos, fmt.Sprintf("epoch %d from offset %d does not follow epoch %d from %d",
				epoch, start, out[n-1].Epoch, out[n-1].Start)}
		}

		out = append(out, Epoch{l.Pos, int32(epoch), start})
	}
	return out, fault
}

// EncodeEpochs is what DecodeEpochs reads. Positions are ignored.
func EncodeEpochs(list []Epoch) []byte {
	return forKafka(list, func(b []byte, e Epoch) []byte { return fmt.Appendf(b, "%d %d", e.Epoch, e.Start) })
}

// EncodeOffsets is what DecodeOffsets reads, in the order of list. Positions are ignored.
func EncodeOffsets(list []Offset) []byte {
	return forKafka(list, func(b []byte, o Offset) []byte {
		b = append(append(b, o.Topic...), ' ')
		b = append(strconv.AppendInt(b, int64(o.Partition), 10), ' ')
		return strconv.AppendInt(b, o.Offset, 10)
	})
}

// Encode returns a sealed file with one line per entry. fields appends an entry's line without its newline.
func Encode[T any](list []T, fields func([]byte, T) []byte) []byte {
	b := fmt.Appendf(make([]byte, 0, 16+sumLen+40*len(list)), "0\n%d\n", len(list))
	for _, e := range list {
		b = append(fields(b, e), '\n')
	}
	return Seal(b)
}

// forKafka is Encode for a file that Kafka reads too. Kafka rejects a count that blanks follow, so a file without
// entries has no checksum.
func forKafka[T any](list []T, fields func([]byte, T) []byte) []byte {
	if len(list) == 0 {
		return []byte("0\n0\n")
	}
	return Encode(list, fields)
}
