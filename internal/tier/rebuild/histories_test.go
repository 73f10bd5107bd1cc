package rebuild

import (
	"errors"
	"strings"
	"testing"

	"sekali/batch"
	"sekali/internal/blob"
	"sekali/internal/tier/tierformat"
	"sekali/internal/vfs"
)

// shelf is a bucket with one partition, whose objects have one record each.
type shelf struct {
	*testing.T
	blob.Store
}

func (s shelf) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s shelf) upload(era, offset int64, value string) tierformat.Object {
	var b batch.Builder
	b.Add(batch.Record{Value: []byte(value)})
	v := b.Done(0, -1, -1, -1)
	v.Stamp(offset, 0)
	o := tierformat.Object{From: offset, Next: offset + 1, Seq: era*tierformat.SeqsPerEra + offset}
	_, x, err := o.Describe(func(add func(batch.View) error) error { return add(v) }, nil, 1<<20)
	s.must(errors.Join(err, blob.PutBytes(s.Context(), s.Store, o.Log(tierformat.ID{}), v),
		blob.PutBytes(s.Context(), s.Store, o.Index(tierformat.ID{}), x)))
	return o
}

// publish stores the manifest below a prefix, unless that is "lost".
func (s shelf) publish(prefix string, objects ...tierformat.Object) tierformat.Key {
	last := objects[len(objects)-1]
	k, b := tierformat.Key{Seq: last.Seq}.Publish(tierformat.Manifest{End: last.Next, Objects: objects,
		Epochs: []tierformat.Epoch{{}}})
	if prefix != "lost" {
		s.must(blob.PutBytes(s.Context(), s.Store, prefix+k.Manifest, b))
	}
	return k
}

// A first restore has gone back to offset 1 and stored another record there. The second continues either history.
func TestAfterTwoRestoresOnlyASureHistoryIsRebuilt(t *testing.T) {
	for _, c := range []struct {
		name, drills string
		backup, sure bool
	}{
		{"the same size", "a drill's", false, false},
		{"a backup since", "a drill's", true, true},
		{"another size", "a drill's record", false, true},
		{"the same record", "a payment", false, true},
	} {
		for continued := range 2 {
			t.Run(c.name+strings.Repeat(", the later history", continued), func(t *testing.T) {
				s := shelf{t, blob.NewDir(vfs.NewMem(), "/bucket")}
				first := s.upload(0, 0, "first")
				rivals := []tierformat.Object{s.upload(0, 1, "a payment"), s.upload(100, 1, c.drills)}
				s.publish("", first, rivals[0])
				s.publish("", first, rivals[1])
				want := rivals[continued]
				if c.backup {
					s.publish("backups/200-1798534011158/sekali.manifests/", first, want)
				}
				k := s.publish("lost", first, want, s.upload(200, 2, "last"))
				b, err := New(t.Context(), s.Store, Takeover{200, 200 * tierformat.SeqsPerEra})
				s.must(err)
				m, err := b.Manifest(t.Context(), tierformat.ID{}, k)
				if c.sure && (err != nil || len(m.Objects) != 3 || m.Objects[1].IndexHash != want.IndexHash) ||
					!c.sure && !errors.Is(err, ErrAmbiguous) {
					t.Errorf("got %+v, %v", m.Objects, err)
				}
			})
		}
	}
}
