package rebuild

import (
	"errors"
	"strings"
	"testing"

	"github.com/cespare/xxhash/v2"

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
	return s.uploadAt(era, 0, offset, value)
}

func (s shelf) uploadAt(era int64, epoch int32, offset int64, value string) tierformat.Object {
	var b batch.Builder
	b.Add(batch.Record{Value: []byte(value)})
	v := b.Done(0, -1, -1, -1)
	v.Stamp(offset, epoch)
	o := tierformat.Object{From: offset, Next: offset + 1, Seq: era*tierformat.SeqsPerEra + offset,
		Tag: xxhash.Sum64String(value)}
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

// rebuilds checks the object at offset 1 of a rebuilt manifest, or the error.
func (s shelf) rebuilds(k tierformat.Key, takeover int64, want tierformat.Object, refusal error) {
	s.Helper()
	b, err := New(s.Context(), s.Store, Takeover{takeover, takeover * tierformat.SeqsPerEra})
	s.must(err)
	m, proven, err := b.Manifest(s.Context(), tierformat.ID{}, k)
	if !errors.Is(err, refusal) || err == nil && m.Overlap(1, 2)[0].IndexHash != want.IndexHash {
		s.Errorf("got %+v, %v; want the error %v", m.Objects, err, refusal)
	}
	if err == nil && proven != (k.Hash != 0) {
		s.Errorf("proven is %v for a key with the hash %x", proven, k.Hash)
	}
}

func (s shelf) lose(o tierformat.Object) {
	s.must(errors.Join(s.Delete(s.Context(), o.Log(tierformat.ID{})), s.Delete(s.Context(), o.Index(tierformat.ID{}))))
}

func newShelf(t *testing.T) shelf { return shelf{t, blob.NewDir(vfs.NewMem(), "/bucket")} }

// released returns a key as 0.3.0 writes it.
func released(k tierformat.Key) tierformat.Key {
	k.Hash, k.OldestHash = 0, 0
	return k
}

// A first restore has gone back to offset 1 and stored another record there. The second continues either history.
func TestAfterTwoRestoresOnlyASureHistoryIsRebuilt(t *testing.T) {
	for _, c := range []struct {
		name, drills string
		backup       bool
		unhashed     error
	}{
		{"the same size", "a drill's", false, ErrAmbiguous},
		{"a backup since", "a drill's", true, nil},
		{"another size", "a drill's record", false, nil},
		{"the same record", "a payment", false, nil},
	} {
		for continued := range 2 {
			t.Run(c.name+strings.Repeat(", the later history", continued), func(t *testing.T) {
				s := newShelf(t)
				first := s.upload(0, 0, "first")
				rivals := []tierformat.Object{s.upload(0, 1, "a payment"), s.upload(100, 1, c.drills)}
				s.publish("", first, rivals[0])
				s.publish("", first, rivals[1])
				want := rivals[continued]
				if c.backup {
					s.publish("backups/200-1798534011158/sekali.manifests/", first, want)
				}
				k := s.publish("lost", first, want, s.upload(200, 2, "last"))
				s.rebuilds(k, 200, want, nil)
				s.rebuilds(released(k), 200, want, c.unhashed)
			})
		}
	}
}

// The sums of the present history cannot be compared, since a trim has passed a lost object. Those of the abandoned one
// are the key's.
func TestTheSameSumsDoNotChooseAHistory(t *testing.T) {
	s := newShelf(t)
	gone, want := s.upload(100, 0, "first"), s.upload(100, 1, "a payment")
	s.upload(0, 0, "other")
	s.upload(0, 1, "a drill's")
	k := s.publish("lost", gone, want, s.upload(200, 2, "last")).From(1)
	s.lose(gone)
	s.rebuilds(k, 200, want, nil)
	s.rebuilds(released(k), 200, want, ErrAmbiguous)
}

func TestAnAbandonedObjectDoesNotReplaceALostOne(t *testing.T) {
	s := newShelf(t)
	first, want := s.upload(0, 0, "first"), s.upload(100, 1, "a payment")
	s.publish("", first, s.upload(0, 1, "a drill's"))
	k := s.publish("lost", first, want, s.upload(100, 2, "last"))
	s.lose(want)
	s.rebuilds(k, 100, want, errMismatch)
	s.publish("backups/100-1798534011158/sekali.manifests/", first)
	s.rebuilds(k, 100, want, Hole{1, 2})
	s.rebuilds(released(k), 100, want, Hole{1, 2})
}

// A twin that lost the claim has left an upload with the same sequence number and leader epoch.
func TestTheUploadOfATwinIsNotTakenByChance(t *testing.T) {
	values := []string{"a payment", "a drill's"}
	for own := range values {
		s := newShelf(t)
		rivals := []tierformat.Object{s.upload(0, 1, values[0]), s.upload(0, 1, values[1])}
		k := s.publish("lost", s.upload(0, 0, "first"), rivals[own])
		s.rebuilds(released(k), 0, rivals[own], ErrAmbiguous)
		s.lose(rivals[1-own])
		s.rebuilds(k, 0, rivals[own], nil)
	}
}

func TestTheKeysEpochRulesOutTheUploadOfADeposedLeader(t *testing.T) {
	s := newShelf(t)
	s.uploadAt(0, 0, 1, "cut short")
	want := s.uploadAt(0, 1, 1, "a payment")
	k := s.publish("lost", s.upload(0, 0, "first"), want)
	k.Epoch = 1
	s.rebuilds(released(k), 0, want, nil)
}
