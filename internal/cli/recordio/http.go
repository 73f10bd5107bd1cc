package recordio

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"slices"

	"sekali/batch"
	"sekali/internal/storage/idmap"
)

// The HTTP API wraps bytes as {"base64": ...} or {"json": ...}, while this package stores an object as its text. So a
// wrapper counts only in a line that shows itself to be of that API: by an id, by a header with a name, or by an offset
// without a topic.

// form is what a line has shown of its origin.
type form struct {
	named, offset, topic bool
	wrappers             bool
}

func (f form) ofHTTP() bool { return f.named || (f.offset && !f.topic) }

const wrapperNotice = `an object {"base64": ...} or {"json": ...} is stored as that text; to store its content ` +
	`as the HTTP API does, add "id": null to the line`

// wrapper returns the name and the value of an object whose only member is base64 or json; otherwise "".
func wrapper(v jsontext.Value) (name string, content jsontext.Value) {
	rest, object := bytes.CutPrefix(v, []byte("{"))
	if !object {
		return "", nil
	}

	first, rest, _ := bytes.Cut(rest[:len(rest)-1], []byte(":"))
	name = string(bytes.TrimSpace(first))
	if name != `"base64"` && name != `"json"` {
		return "", nil
	}

	content = bytes.TrimSpace(rest)
	if !content.IsValid() { // another member follows
		return "", nil
	}
	return name[1 : len(name)-1], content
}

// addID puts the id of a JSON line into the header in which the topic expects it.
func (r *Reader) addID(rec *Record, id []byte) error {
	if len(id) == 0 || len(id) > idmap.IDBytesMax {
		return fmt.Errorf("its id has %d bytes, and a message id 1 to %d", len(id), idmap.IDBytesMax)
	}
	if r.in.TopicIDHeader == nil {
		return errors.New("it has an id, but the topic has no message ids, so duplicates would be stored; " +
			"give the topic a sekali.dedup.window.ms, or leave out the id")
	}

	header := r.in.TopicIDHeader()
	switch i := slices.IndexFunc(rec.Headers, func(h batch.Header) bool { return h.Key == header }); {
	case i < 0:
		rec.Headers = slices.Concat([]batch.Header{{Key: header, Value: id}}, rec.Headers)
	case !bytes.Equal(rec.Headers[i].Value, id):
		return fmt.Errorf("its header %q holds another id; leave out one of the two", header)
	}
	return nil
}
