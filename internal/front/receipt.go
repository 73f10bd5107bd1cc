package front

import (
	"cmp"
	"encoding/base64"
	"encoding/binary"
	"hash/crc32"
	"slices"

	"sekali/internal/share"
)

// Receipt names one delivery of a record to a queue's worker. The zero value is a malformed one.
type Receipt struct {
	Queue
	Offset int64
	Count  int16
}

// Queue is a share group's state in one partition. A reset gives it another Incarnation.
type Queue struct {
	Group string
	share.TP
	Incarnation int64
}

// A receipt's text is base64 of a version, the fixed fields, the length of the topic's name, the two names and a
// checksum. The checksum keeps a receipt that was mangled on its way from naming another record.
const (
	receiptVersion = 1
	receiptFixed   = 1 + 16 + 4 + 8 + 8 + 2 + 1
	receiptTextMax = 2 * nameBytesMax
)

var receiptEncoding = base64.RawURLEncoding.Strict()

// String is the text that ParseReceipt reads. It needs no escapes in JSON or a URL.
func (r Receipt) String() string {
	be := binary.BigEndian
	b := append(append(make([]byte, 0, 128), receiptVersion), r.ID[:]...)
	b = be.AppendUint64(be.AppendUint32(b, uint32(r.Partition)), uint64(r.Incarnation))
	b = be.AppendUint16(be.AppendUint64(b, uint64(r.Offset)), uint16(r.Count))
	b = append(append(append(b, byte(len(r.Topic))), r.Topic...), r.Group...)
	return receiptEncoding.EncodeToString(be.AppendUint32(b, crc32.Checksum(b, castagnoli)))
}

// ParseReceipt returns the zero Receipt for a text that String has not written.
func ParseReceipt(text string) (r Receipt) {
	if len(text) > receiptTextMax {
		return r
	}

	be := binary.BigEndian
	b, err := receiptEncoding.DecodeString(text)
	end := len(b) - crc32.Size
	if err != nil || end < receiptFixed || b[0] != receiptVersion || int(b[receiptFixed-1]) > end-receiptFixed ||
		be.Uint32(b[end:]) != crc32.Checksum(b[:end], castagnoli) {
		return r
	}

	names, cut := string(b[receiptFixed:end]), b[receiptFixed-1]
	r.Topic, r.Group = names[:cut], names[cut:]
	r.ID = [16]byte(b[1:])
	r.Partition = int32(be.Uint32(b[17:]))
	r.Incarnation = int64(be.Uint64(b[21:]))
	r.Offset = int64(be.Uint64(b[29:]))
	r.Count = int16(be.Uint16(b[37:]))
	if !r.Valid() {
		return Receipt{}
	}
	return r
}

// Valid reports whether a delivery could have this receipt.
func (r Receipt) Valid() bool {
	return r.Group != "" && r.Topic != "" && r.Partition >= 0 && r.Offset >= 0 && r.Offset < share.OffsetMax && r.Count > 0
}

// spansMax is how many spans go into one request. Their text in a claim then fits a string of the protocol.
const spansMax = 500

// held are receipts of one Queue, in ascending spans.
type held struct {
	Queue
	spans []share.Span
}

// gather sorts receipts into spans, and drops repeated ones.
func gather(receipts []Receipt) (all []held, _ *Error) {
	if i := slices.IndexFunc(receipts, func(r Receipt) bool { return !r.Valid() }); i >= 0 {
		return nil, errorf(ErrInvalid, "receipt %d is malformed; pass it on unchanged from its delivery", i)
	}

	sorted := slices.Clone(receipts)
	slices.SortFunc(sorted, func(a, b Receipt) int {
		return cmp.Or(cmp.Compare(a.Group, b.Group), a.Compare(b.TP), cmp.Compare(a.Incarnation, b.Incarnation),
			cmp.Compare(a.Offset, b.Offset), cmp.Compare(a.Count, b.Count))
	})

	for _, r := range slices.Compact(sorted) {
		if len(all) == 0 || !all[len(all)-1].add(r) {
			all = append(all, held{r.Queue, []share.Span{{First: r.Offset, Last: r.Offset, Count: r.Count}}})
		}
	}
	return all, nil
}

// add reports false if the receipt needs another request.
func (h *held) add(r Receipt) bool {
	switch last := &h.spans[len(h.spans)-1]; {
	case r.Queue != h.Queue || r.Offset == last.Last:
		return false
	case r.Offset == last.Last+1 && r.Count == last.Count:
		last.Last++
	case len(h.spans) == spansMax:
		return false
	default:
		h.spans = append(h.spans, share.Span{First: r.Offset, Last: r.Offset, Count: r.Count})
	}
	return true
}
