//go:build !race

package sekali_test

import (
	"reflect"
	"runtime"
	"testing"

	"sekali"
)

func allocated(fn func()) (bytes, objects int) {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	fn()
	runtime.ReadMemStats(&after)
	return int(after.TotalAlloc - before.TotalAlloc), int(after.Mallocs - before.Mallocs)
}

func TestReadsMakeLittleGarbage(t *testing.T) {
	const size = 100
	b := open(t)
	b.topic("t", 1, nil)
	b.topic("headers", 1, nil)
	records := b.fill("t", sekali.Record{Value: make([]byte, size)})
	b.fill("headers", sekali.Record{Value: make([]byte, size), Headers: []sekali.Header{{Name: "one"}, {Name: "two"}}})
	if _, objects := allocated(func() {
		_, err := b.Scan(b.ctx, at("headers", 0), sekali.ScanOptions{}, func(*sekali.Lent) error { return nil })
		b.is("scan", err, nil)
	}); objects > records/10 {
		t.Errorf("a scan of %d records allocates %d times", records, objects)
	}
	for name, read := range map[string]func(){
		"ReadTopic": func() {
			for _, err := range b.ReadTopic(b.ctx, "t") {
				b.is("read", err, nil)
			}
		},
		"Read": func() {
			for page := (sekali.Page{Next: at("t", 0)}); page.Next.Offset < int64(records); {
				var err error
				page, err = b.Read(b.ctx, page.Next, sekali.ReadOptions{})
				b.is("read", err, nil)
			}
		},
	} {
		// The buffer of the responses counts too, and a collection may take it away once or twice.
		most := records*(size*3/2+int(reflect.TypeFor[sekali.Stored]().Size())) + 3<<20
		if bytes, _ := allocated(read); bytes > most {
			t.Errorf("%s allocates %d bytes for each record of %d", name, bytes/records, size)
		}
	}
}
