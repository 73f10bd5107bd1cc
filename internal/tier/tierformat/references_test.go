package tierformat

import (
	"bytes"
	"path/filepath"
	"testing"
)

func FuzzReferences(f *testing.F) {
	f.Add([]byte(`{"windows":{"t-0":{"start":5}},"files":[{"name":"t-0/ids","size":1,"parts":["a"]}]}`))
	f.Add([]byte(`{"files":[{"name":"../ids"}]}`))
	f.Fuzz(func(t *testing.T, body []byte) {
		if _, err := DecodeReferences(append(withHash(body), ' ')); err == nil {
			t.Error("a changed file is accepted")
		}

		r, _ := DecodeReferences(withHash(body))
		for _, file := range r.Files {
			if !filepath.IsLocal(file.Name) {
				t.Errorf("%q leads out of the directory", file.Name)
			}
		}
		if again, err := DecodeReferences(r.Encode()); err != nil || !bytes.Equal(again.Encode(), r.Encode()) {
			t.Errorf("%+v comes back as %+v, %v", r, again, err)
		}
	})
}

func FuzzParsePart(f *testing.F) {
	f.Add(Part{Backup: Stamp{1, 2}}.String())
	f.Add("backups/1-2/file")
	f.Fuzz(func(t *testing.T, name string) {
		_, isPart := ParsePart(name)
		if _, _, ofBackup := ParseBackup(name); isPart && ofBackup {
			t.Errorf("the part %q would be deleted with a backup", name)
		}
	})
}
