package source

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"hash/crc32"
	"io"
	"math"
	"slices"

	"github.com/klauspost/compress/s2"
	"github.com/pierrec/lz4/v4"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/batch"
)

// parseMessage reads a message of magic 0 or 1. The first has no timestamp, and gets -1.
func parseMessage(entry []byte) (m kmsg.MessageV1, err error) {
	switch {
	case entry[magicAt] > 1:
		return m, batch.ErrMagic
	case crc32.ChecksumIEEE(entry[magicAt:]) != binary.BigEndian.Uint32(entry[frameLen:]):
		return m, batch.ErrCorrupt
	case entry[magicAt] == 1:
		err = m.ReadFrom(entry)
		return m, err
	}

	var old kmsg.MessageV0
	err = old.ReadFrom(entry)
	return kmsg.MessageV1{
		Offset: old.Offset, Attributes: old.Attributes & int8(batch.AttrCodec), Timestamp: -1,
		Key: old.Key, Value: old.Value,
	}, err
}

// convert encodes one message, or those that it wraps, as a batch with the same offsets, times and codec. Messages are
// not joined, so the batches do not depend on where a Fetch began.
func convert(entry []byte) (batch.View, error) {
	outer, err := parseMessage(entry)
	if err != nil {
		return nil, err
	}

	attrs := batch.Attrs(outer.Attributes)
	messages := []kmsg.MessageV1{outer}
	if attrs.Codec() != batch.None {
		messages, err = unwrap(outer)
		if err != nil {
			return nil, err
		}
	}

	first, previous := messages[0], int64(-1)
	b := batch.Builder{BaseTime: first.Timestamp}
	for _, m := range messages {
		delta := m.Offset - first.Offset
		if delta <= previous || delta >= math.MaxInt32 {
			return nil, batch.ErrCorrupt
		}
		previous = delta
		b.Add(batch.Record{OffsetDelta: int32(delta), TimeDelta: m.Timestamp - b.BaseTime, Key: m.Key, Value: m.Value})
	}

	v := b.Done(attrs&batch.AttrCodec, -1, -1, -1)
	if attrs.AppendTime() {
		v.StampAppendTime(outer.Timestamp)
	}
	// A wrapper has the offset of its last message, whether the inner ones are absolute (magic 0) or relative.
	v.Stamp(outer.Offset-previous, -1)
	return v, nil
}

// unwrap returns the messages inside a compressed one, at least one.
func unwrap(outer kmsg.MessageV1) (messages []kmsg.MessageV1, err error) {
	rest, err := decompress(batch.Attrs(outer.Attributes).Codec(), outer.Value)
	if err != nil {
		return nil, err
	}

	for len(rest) > 0 || len(messages) == 0 {
		var entry []byte
		entry, rest, err = nextEntry(rest)
		if err != nil || entry == nil {
			return nil, batch.ErrCorrupt
		}
		m, err := parseMessage(entry)
		if err != nil || batch.Attrs(m.Attributes).Codec() != batch.None {
			return nil, batch.ErrCorrupt
		}
		messages = append(messages, m)
	}
	return messages, nil
}

func decompress(codec uint8, data []byte) (plain []byte, err error) {
	var r io.Reader
	switch codec {
	case batch.Snappy:
		return unsnappy(data)
	case batch.LZ4:
		r = lz4.NewReader(bytes.NewReader(mendLZ4(data)))
	case batch.Gzip:
		r, err = gzip.NewReader(bytes.NewReader(data))
		if err != nil {
			return nil, err
		}
	default:
		return nil, batch.ErrCodec
	}

	plain, err = io.ReadAll(io.LimitReader(r, batch.DecodedMax+1))
	if len(plain) > batch.DecodedMax {
		return nil, batch.ErrDecodedSize
	}
	return plain, err
}

// mendLZ4 corrects the one-byte checksum of a frame's header, which clients of magic 0 computed over the wrong bytes
// (KIP-57). The message's CRC covers the header too.
func mendLZ4(frame []byte) []byte {
	const flagsAt, hasSize = 4, 0x08
	at := flagsAt + 2
	if len(frame) > flagsAt && frame[flagsAt]&hasSize != 0 {
		at += 8
	}
	if len(frame) <= at {
		return frame
	}

	frame = slices.Clone(frame)

	// The checksum has only 256 values, so they are tried until the header is valid.
	for range 256 {
		if ok, _ := lz4.ValidFrameHeader(frame); ok {
			break
		}
		frame[at]++
	}
	return frame
}

// unsnappy decodes one raw block, or the blocks of a snappy-java stream.
func unsnappy(data []byte) (plain []byte, err error) {
	const streamMagic, streamHeaderLen = "\x82SNAPPY\x00", 16
	if len(data) < streamHeaderLen || !bytes.HasPrefix(data, []byte(streamMagic)) {
		return appendSnappyBlock(nil, data)
	}

	for data = data[streamHeaderLen:]; len(data) > 0 && err == nil; {
		if len(data) < 4 || int64(binary.BigEndian.Uint32(data)) > int64(len(data)-4) {
			return nil, batch.ErrDecode
		}
		end := 4 + int(binary.BigEndian.Uint32(data))
		plain, err = appendSnappyBlock(plain, data[4:end])
		data = data[end:]
	}
	return plain, err
}

func appendSnappyBlock(plain, block []byte) ([]byte, error) {
	if n, err := s2.DecodedLen(block); err == nil && n > batch.DecodedMax-len(plain) {
		return nil, batch.ErrDecodedSize
	}
	decoded, err := s2.Decode(nil, block)
	return append(plain, decoded...), err
}
