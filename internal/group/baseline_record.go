package group

import (
	"encoding/binary"
	"fmt"
)

// KeyBaseline is the type of the record that has a group's Baseline in one topic. Kafka and older releases keep such a
// record without reading it.
const KeyBaseline int16 = 1100

// baselineHeader is the size of a value's version, topic id and time.
const baselineHeader = 2 + 16 + 8

func isBaselineKey(key []byte) bool {
	return len(key) >= 2 && int16(binary.BigEndian.Uint16(key)) == KeyBaseline
}

// encodeBaseline returns a tombstone if b is nil. A partition is stored as one number, whose lowest bit says that it
// was skipped. The other bits are its end plus one, or 0 if that is unknown.
func encodeBaseline(group, topic string, b *Baseline) Record {
	key := binary.BigEndian.AppendUint16(nil, uint16(KeyBaseline))
	key = appendString(appendString(key, group), topic)
	if b == nil {
		return Record{Key: key}
	}

	const version = 0
	value := binary.BigEndian.AppendUint16(make([]byte, 0, baselineHeader+len(b.Ends)), version)
	value = append(value, b.TopicID[:]...)
	value = binary.BigEndian.AppendUint64(value, uint64(b.TimeMs))

	for partition, end := range b.Ends {
		if end == UnknownEnd {
			end = -1
		}

		stored := uint64(end+1) << 1
		if b.skips(int32(partition)) {
			stored |= 1
		}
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

	if err := checkValue(value, 0); err != nil {
		return "", "", nil, err
	}
	if len(value) < baselineHeader {
		return "", "", nil, fmt.Errorf("%w: baseline of %d bytes", errRecord, len(value))
	}

	b = &Baseline{TopicID: [16]byte(value[2:]), TimeMs: int64(binary.BigEndian.Uint64(value[18:]))}
	for rest = value[baselineHeader:]; len(rest) > 0; {
		stored, n := binary.Uvarint(rest)
		if n <= 0 {
			return "", "", nil, fmt.Errorf("%w: end %d of a baseline", errRecord, len(b.Ends))
		}

		if stored&1 != 0 {
			b.Skipped = append(b.Skipped, int32(len(b.Ends)))
		}

		end := int64(stored>>1) - 1
		if end < 0 {
			end = UnknownEnd
		}
		b.Ends, rest = append(b.Ends, end), rest[n:]
	}
	return group, topic, b, nil
}

// fields lists a baseline for print, with -1 for an unknown end.
func (b *Baseline) fields() []Field {
	ends := make([]string, len(b.Ends))
	for partition, end := range b.Ends {
		if end == UnknownEnd {
			end = -1
		}
		ends[partition] = fmt.Sprintf("%d:%d", partition, end)
	}
	return []Field{
		{"topic_id", fmt.Sprintf("%x", b.TopicID)}, {"timestamp", b.TimeMs}, {"ends", ends},
		{"skipped", fmt.Sprint(b.Skipped)},
	}
}
