package recordio

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"unicode"

	"sekali/batch"
	"sekali/internal/storage/idmap"
)

// keyAsID gives the record its key as the message id in a header, unless it has that id already.
func (r *Record) keyAsID(header string) error {
	switch i := slices.IndexFunc(r.Headers, func(h batch.Header) bool { return h.Key == header }); {
	case len(r.Key) == 0:
		return errors.New("it has no key, or an empty one, for --id-from-key to take")
	case len(r.Key) > idmap.IDBytesMax:
		return fmt.Errorf("its key has %d bytes, and a message id at most %d", len(r.Key), idmap.IDBytesMax)
	case i < 0:
		r.Headers = append(slices.Clip(r.Headers), batch.Header{Key: header, Value: r.Key}) // records share Input.Headers
	case !bytes.Equal(r.Headers[i].Value, r.Key):
		return fmt.Errorf("its header %q holds another id than its key; leave out that header or --id-from-key", header)
	}
	return nil
}

// noticePadding tells once that white space or a quote at either end of a key becomes part of its id. A repeat from
// another export, or from a program, would have the id without it and be stored again.
func (r *Reader) noticePadding(rec *Record) {
	pads := func(c rune) bool { return unicode.In(c, unicode.White_Space, unicode.Quotation_Mark) }
	if r.padded || len(bytes.TrimFunc(rec.Key, pads)) == len(rec.Key) {
		return
	}

	r.padded = true
	r.notice(fmt.Sprintf("line %d: the spaces or quotes around its key are part of its message id, so the key "+
		"without them is another id; send every repeat in the same form", rec.Line))
}
