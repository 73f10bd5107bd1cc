package meta_test

import (
	"errors"
	"testing"

	"sekali/internal/vfs"
	"sekali/meta"
)

func TestOpenReportsACutRecord(t *testing.T) {
	fs := vfs.NewMem()
	for _, damaged := range []bool{false, true} {
		m, closer, err := meta.Open("/", fs, nil)
		if err != nil {
			t.Fatal(err)
		}
		if cut := meta.Cut(m); (cut != nil) != damaged {
			t.Errorf("damaged %v: %v", damaged, cut)
		}
		_, err = m.Txn(t.Context(), nil, []meta.Op{{Key: "k", Value: []byte("v")}})
		b, readErr := vfs.ReadFile(fs, "/"+meta.LogName)
		if err := errors.Join(err, readErr, closer.Close()); err != nil {
			t.Fatal(err)
		}
		b[len(b)-1] ^= 1
		if err := vfs.WriteFileAtomic(fs, "/", meta.LogName, b); err != nil {
			t.Fatal(err)
		}
	}
}
