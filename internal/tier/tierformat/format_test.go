package tierformat

import (
	"bytes"
	"encoding/hex"
	"errors"
	"reflect"
	"testing"

	"github.com/cespare/xxhash/v2"

	"sekali/index"
)

var (
	sampleIndex = Index{
		Chunks:  []Chunk{{0, 70, 3, 6, 5, 900, 11}, {70, 30, 8, 10, -1, -1, 12}},
		Aborted: []index.AbortedTxn{{PID: 7, First: 1, Last: 12, Stable: 13}},
	}
	sample = Manifest{
		ID: ID{[16]byte{0xfb, 0xff}, 2}, Start: 4, End: 20, Nonce: 99, Epochs: []Epoch{{1, 4}, {3, 15}},
		Objects: []Object{
			{3, 10, 1, 21, 100, 900, 901, 160, xxhash.Sum64(sampleIndex.Encode()), true, false},
			{10, 20, 2, 22, 200, 800, 801, 72, 23, false, false},
		},
	}
)

// The name holds the hash of the manifest, and that the hash of the index, so this fixes all three formats.
func TestFormatsStay(t *testing.T) {
	k, b := Key{Seq: 2}.Publish(sample)
	const want = `{"start":4,"end":20,"epoch":3,"seq":3,` +
		`"manifest":"segments/-_8AAAAAAAAAAAAAAAAAAA/2/2-3f526268130d15b4.manifest",` +
		`"bytes":300,"max_time":900,"written":901,"oldest":{"next":10,"bytes":100,"written":901},` +
		`"hash":5416794614194319548,"oldest_hash":5416794614194319525}`
	if got := string(k.Encode()); got != want {
		t.Errorf("the key is %s", got)
	}
	if m, err := DecodeManifest(k.Manifest, b); err != nil || !reflect.DeepEqual(m, sample) {
		t.Errorf("decoded %+v, %v", m, err)
	}
}

func TestEveryChangedByteIsNoticed(t *testing.T) {
	k, manifest := Key{}.Publish(sample)
	for content, decode := range map[string]func([]byte) error{
		string(manifest):             func(b []byte) error { _, err := DecodeManifest(k.Manifest, b); return err },
		string(sampleIndex.Encode()): func(b []byte) error { _, err := DecodeIndex(ID{}, sample.Objects[0], b); return err },
	} {
		if err := decode([]byte(content)); err != nil {
			t.Fatal(err)
		}
		for i := range len(content) {
			b := []byte(content)
			if b[i] ^= 4; !errors.Is(decode(b), ErrDamaged) || !errors.Is(decode(b[:i]), ErrDamaged) {
				t.Errorf("%s passes with byte %d changed or cut off", content[:8], i)
			}
		}
	}
}

func TestForeignNamesAreNotOurs(t *testing.T) {
	own := sample.Objects[0].Log(sample.ID)
	if n, ok := ParseName(own); !ok || n != (Name{sample.ID, LogSuffix, 3, 1, 21}) {
		t.Errorf("%s is %+v", own, n)
	}
	for _, name := range []string{
		"", own + ".bak", "other/" + own, sample.ID.Prefix() + "3-1-15.log", "segments/x/2/2-0000000000000015.manifest",
	} {
		if _, ok := ParseName(name); ok {
			t.Errorf("%q is accepted", name)
		}
	}
}

// The input comes with its own hash, so that it reaches the parsers.
func FuzzDecode(f *testing.F) {
	k, manifest := Key{}.Publish(sample)
	for _, b := range [][]byte{manifest, sampleIndex.Encode(), k.Encode(), []byte(k.Manifest), []byte("backups/1-2/x")} {
		f.Add(b, int64(5), int64(100))
	}
	_, paged := Root{Start: 1, Pages: []Page{{Next: sample.Start}}, Tail: sample}.Encode(0)
	f.Add(paged, int64(0), int64(0))
	f.Fuzz(func(t *testing.T, b []byte, from, to int64) {
		hash := xxhash.Sum64(b)
		if m, err := DecodeManifest(Name{ID: sample.ID, Suffix: ManifestSuffix, Tag: hash}.String(), b); err == nil {
			cut := m.Within(from, to)
			k, encoded := Key{}.Publish(cut)
			if again, err := DecodeManifest(k.Manifest, encoded); err != nil || !bytes.Equal(again.Encode(), encoded) {
				t.Errorf("%+v comes back as %+v, %v", cut, again, err)
			}
		}
		if r, err := DecodeRoot(Name{ID: sample.ID, Suffix: ManifestSuffix, Tag: hash}.String(), b); err == nil {
			if again, err := DecodeRoot(r.Encode(0)); err != nil || !reflect.DeepEqual(again, r) {
				t.Errorf("%+v comes back as %+v, %v", r, again, err)
			}
		}
		if x, err := DecodeIndex(sample.ID, Object{Size: to, IndexHash: hash}, b); err == nil && !bytes.Equal(x.Encode(), b) {
			t.Errorf("%+v has two encodings", x)
		}
		if k, err := DecodeKey(b); err == nil {
			if again, err := DecodeKey(k.Encode()); err != nil || again != k {
				t.Errorf("%+v comes back as %+v, %v", k, again, err)
			}
		}
		if n, ok := ParseName(string(b)); ok && n.Seq < 0 {
			t.Errorf("%q has a negative number", b)
		}
		if at, _, ok := ParseBackup(string(b)); ok && !bytes.HasPrefix(b, []byte(BackupsPrefix+at.String())) {
			t.Errorf("%q is taken for a file of %s", b, at)
		}
	})
}

func TestARootHasTheDocumentedForm(t *testing.T) {
	pages, _ := hex.DecodeString("0000000000000001" + "00000001" +
		"0000000000000004" + "0000000000000005" + "0000000000000006" + "00000007")
	_, got := Root{1, []Page{{Next: 4, Seq: 5, Hash: 6, Objects: 7}}, sample}.Encode(0)
	if string(got) != "SKTIERM2"+string(pages)+string(sample.Encode()) {
		t.Errorf("%x", got)
	}
}
