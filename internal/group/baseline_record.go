package group

import (
	"encoding/binary"
	"fmt"
	"math"
)

// KeyBaseline is the type of the record that has a group's Baseline in one topic. Kafka and older releases keep such a
// record without reading it.
const KeyBaseline int16 = 1100

// baselineVersion is that of the values that are written. A Start takes one bit more than the version's number.
const baselineVersion = 1

// maxStoredEnd leaves room for a Start in 64 bits.
const maxStoredEnd = math.MaxUint64 >> (baselineVersion + 1)

// baselineHeader is the size of a value's version, topic id and time.
const baselineHeader = 2 + 16 + 8

func isBaselineKey(key []byte) bool {
	return len(key) >= 2 && int16(binary.BigEndian.Uint16(key)) == KeyBaseline
}

// encodeBaseline returns a tombstone if b is nil. A partition is stored as one number, whose lowest bits are its
// Start. The other bits are its end plus one, or 0 if that is unknown.
func encodeBaseline(group, topic string, b *Baseline) Record {
	key := binary.BigEndian.AppendUint16(nil, uint16(KeyBaseline))
	key = appendString(appendString(key, group), topic)
	if b == nil {
		return Record{Key: key}
	}

	value := binary.BigEndian.AppendUint16(make([]byte, 0, baselineHeader+len(b.Ends)), baselineVersion)
	value = append(value, b.TopicID[:]...)
	value = binary.BigEndian.AppendUint64(value, uint64(b.TimeMs))

	for partition, end := range b.Ends {
		if end == UnknownEnd {
			end = -1
		}

		stored := uint64(end+1)<<(baselineVersion+1) | uint64(b.Start(int32(partition)))
		value = binary.AppendUvarint(value, stored)
	}
	return Record{Key: key, Value: value}
}

// decodeBaseline reads a record whose key is of the type KeyBaseline. b is nil for a tombstone. Errors: errRecord.
func decodeBaseline(key, value []byte) (group, topic string, b *Baseline, _ error) {
	rest, ok := takeString(key[2:], &group)
	if ok {
		rest, ok = takeString(rest, &topic)
	}
	if !ok || len(rest) != 0 {
		return "", "", nil, fmt.Errorf("%w: key of type %d", errRecord, KeyBaseline)
	}
	if value == nil {
		return group, topic, nil, nil
	}

	if err := checkValue(value, baselineVersion); err != nil {
		return "", "", nil, err
	}
	if len(value) < baselineHeader {
		return "", "", nil, fmt.Errorf("%w: baseline of %d bytes", errRecord, len(value))
	}

	b = &Baseline{TopicID: [16]byte(value[2:]), TimeMs: int64(binary.BigEndian.Uint64(value[18:]))}
	startBits := binary.BigEndian.Uint16(value) + 1
	for rest = value[baselineHeader:]; len(rest) > 0; {
		stored, n := binary.Uvarint(rest)
		start := Start(stored & (1<<startBits - 1))
		if n <= 0 || start > Elsewhere || stored>>startBits > maxStoredEnd {
			return "", "", nil, fmt.Errorf("%w: end %d of a baseline", errRecord, len(b.Ends))
		}

		end := int64(stored>>startBits) - 1
		if end < 0 {
			end = UnknownEnd
		}
		b.Ends, b.Starts, rest = append(b.Ends, end), append(b.Starts, start), rest[n:]
	}
	return group, topic, b, nil
}

// fields lists a baseline for print, with -1 for an unknown end.
func (b *Baseline) fields() []Field {
	ends := make([]string, len(b.Ends))
	partitions := map[Start][]int{}
	for partition, end := range b.Ends {
		if end == UnknownEnd {
			end = -1
		}
		ends[partition] = fmt.Sprintf("%d:%d", partition, end)

		start := b.Start(int32(partition))
		partitions[start] = append(partitions[start], partition)
	}
	return []Field{
		{"topic_id", fmt.Sprintf("%x", b.TopicID)}, {"timestamp", b.TimeMs}, {"ends", ends},
		{"skipped", fmt.Sprint(partitions[AtEnd])}, {"began_elsewhere", fmt.Sprint(partitions[Elsewhere])},
	}
}
