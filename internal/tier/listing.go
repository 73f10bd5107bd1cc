package tier

import (
	"slices"
	"strings"

	"sekali/internal/blob"
	"sekali/internal/tier/tierformat"
)

// listing is the objects of one partition, with their sizes.
type listing struct {
	id    tierformat.ID
	sizes map[shortName]int64
}

// shortName is an object's name within its partition. The largest listing sets a sweep's memory, and this takes a third
// of what the name's text would.
type shortName struct {
	from, seq int64
	tag       uint64
	suffix    int // an index of suffixes
}

var suffixes = []string{tierformat.LogSuffix, tierformat.IndexSuffix, tierformat.ManifestSuffix, tierformat.PageSuffix}

func shorten(n tierformat.Name) shortName {
	return shortName{n.From, n.Seq, n.Tag, slices.Index(suffixes, n.Suffix)}
}

// objects returns what is left of the listing, by name.
func (l listing) objects() []blob.Object {
	objects := make([]blob.Object, 0, len(l.sizes))
	for s, size := range l.sizes {
		n := tierformat.Name{ID: l.id, Suffix: suffixes[s.suffix], From: s.from, Seq: s.seq, Tag: s.tag}
		objects = append(objects, blob.Object{Name: n.String(), Size: size})
	}
	slices.SortFunc(objects, func(a, b blob.Object) int { return strings.Compare(a.Name, b.Name) })
	return objects
}

// dropName takes an object out of the listing.
func (l listing) dropName(name string) {
	if n, ok := tierformat.ParseName(name); ok {
		delete(l.sizes, shorten(n))
	}
}

// drop takes a manifest's objects out of the listing, and reports whether it had them all in full.
func (l listing) drop(m tierformat.Manifest) (complete bool) {
	complete = true
	take := func(o tierformat.Object, suffix string, want int64) {
		name := shorten(tierformat.Name{Suffix: suffix, From: o.From, Seq: o.Seq, Tag: o.Tag})
		size, found := l.sizes[name]
		complete = complete && found && size >= want
		delete(l.sizes, name)
	}
	for _, o := range m.Objects {
		take(o, tierformat.LogSuffix, o.Size)
		take(o, tierformat.IndexSuffix, o.IndexSize)
	}
	return complete
}
