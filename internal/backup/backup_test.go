package backup

import (
	"bytes"
	"errors"
	"io"
	"path"
	"strings"
	"testing"

	"sekali/internal/blob"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
	"sekali/internal/vfs"
)

func nobody(int64) {}

// files is an image of some files.
type files []struct{ name, content string }

func (f files) Files(put plog.PutFile) error {
	for _, x := range f {
		if err := put(x.name, int64(len(x.content)), strings.NewReader(x.content)); err != nil {
			return err
		}
	}
	return nil
}

var sample = files{
	{"a-0/00000000000000000000.log", strings.Repeat("records", 100_000)},
	{"a-0/partition.metadata", ""},
	{"sekali.format", "1"},
}

func stream(t *testing.T, image Image) []byte {
	t.Helper()
	var b bytes.Buffer
	if err := Send(&b, image, "2026-01-02T03:04:05Z"); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// TestReceive: what was sent is there, durable, and verifies.
func TestReceive(t *testing.T) {
	m := vfs.NewMem()
	total := int64(0)
	got, err := Receive(bytes.NewReader(stream(t, sample)), m, "/backups/monday", 700_001, func(n int64) { total += n })
	if err != nil || got.Files() != 3 || got.Taken != "2026-01-02T03:04:05Z" || total != 700_001 {
		t.Fatalf("%+v, %d bytes, %v", got, total, err)
	}
	m = m.Crash(vfs.CrashPlan{Seed: 1})
	for _, f := range sample {
		if b, err := vfs.ReadFile(m, path.Join("/backups/monday", f.name)); err != nil || string(b) != f.content {
			t.Fatalf("%s after a power cut: %d bytes, %v", f.name, len(b), err)
		}
	}
	if err := restoreFrom(t.Context(), Location{Bucket: blob.NewDir(m, "/backups/monday")}, m, "/data"); err != nil {
		t.Fatal(err)
	}
	if _, err := Receive(bytes.NewReader(stream(t, sample)), m, "/backups/monday", 0, nobody); !errors.Is(err, ErrTarget) {
		t.Fatalf("over a backup: %v", err)
	}
}

// TestStreamCut: a stream that ends anywhere before its end leaves no backup, and nothing that can be served.
func TestStreamCut(t *testing.T) {
	small := files{{"a-0/x.log", "records"}, {"sekali.format", "1"}}
	all := stream(t, small)
	whole := bytes.LastIndex(all, []byte("\n")) + 1 // behind it there is only padding
	for n := 0; n < whole; n += 97 {
		m := vfs.NewMem()
		if _, err := Receive(bytes.NewReader(all[:n]), m, "/b", 0, nobody); err == nil {
			t.Fatalf("%d of %d bytes passed for a backup", n, len(all))
		}
		if _, err := (Location{Bucket: blob.NewDir(m, "/b")}).Open(t.Context()); !errors.Is(err, ErrNone) {
			t.Fatalf("%d of %d bytes: %v", n, len(all), err)
		}
		if _, err := store.Lock(store.Config{Dir: "/b", FS: m}); !errors.Is(err, store.ErrBackup) {
			t.Fatalf("%d of %d bytes can be served: %v", n, len(all), err)
		}
	}
}

// TestStreamChanged: a byte that changed on the way is found out, wherever it counts.
func TestStreamChanged(t *testing.T) {
	small := files{{"a-0/x.log", "records"}}
	all := stream(t, small)
	for _, what := range []string{"records", "a-0/x.log", "# end"} {
		b := bytes.Clone(all)
		b[bytes.LastIndex(b, []byte(what))] ^= 1
		if _, err := Receive(bytes.NewReader(b), vfs.NewMem(), "/b", 0, nobody); err == nil {
			t.Errorf("a changed %q passed", what)
		}
	}
	for _, name := range []string{"../x", "/x", "a/b/c", "a//b", ".", "a\nb", ""} {
		if _, err := Receive(bytes.NewReader(stream(t, files{{name, "x"}})), vfs.NewMem(), "/b", 0, nobody); err == nil {
			t.Errorf("a file named %q was taken", name)
		}
	}
}

// TestNoRoom: a target that is too small is refused before anything is written.
func TestNoRoom(t *testing.T) {
	m := vfs.NewMem()
	m.SetCapacity(100 << 10)
	if _, err := Receive(bytes.NewReader(stream(t, sample)), m, "/b", 700_000, nobody); err == nil || m.Used() > 50<<10 {
		t.Fatalf("%v, %d bytes used", err, m.Used())
	}
}

// failing is an image that cannot be read to its end.
type failing struct{ files }

func (f failing) Files(put plog.PutFile) error {
	return errors.Join(f.files.Files(put), put("short", 10, io.LimitReader(strings.NewReader("12345"), 5)))
}

// TestSendFails: a file that is shorter than announced is an error of the sender, and no backup.
func TestSendFails(t *testing.T) {
	var b bytes.Buffer
	if err := Send(&b, failing{sample}, ""); err == nil {
		t.Fatal("a short file was sent")
	}
	if _, err := Receive(&b, vfs.NewMem(), "/b", 0, nobody); err == nil {
		t.Fatal("and received")
	}
}

// FuzzManifest: bytes that are no manifest are refused; one that is taken names nothing outside its directory and is
// written as it was read.
func FuzzManifest(f *testing.F) {
	good := Manifest{Taken: "2026-01-02T03:04:05Z", files: []entry{{name: "a-0/x.log"}, {name: "sekali.format"}}}
	f.Add(good.encode())
	f.Add((&Manifest{files: []entry{{name: "../x"}}}).encode())
	f.Add([]byte(unfinished))
	f.Fuzz(func(t *testing.T, b []byte) {
		m, err := decodeManifest(b)
		if err != nil {
			if !errors.Is(err, ErrNone) {
				t.Fatal(err)
			}
			return
		}
		if !bytes.Equal(m.encode(), b) {
			t.Fatalf("%q is written as %q", b, m.encode())
		}
		for _, e := range m.files {
			if full := path.Join("/b", e.name); !strings.HasPrefix(full, "/b/") {
				t.Fatalf("%q leads to %s", e.name, full)
			}
		}
	})
}
