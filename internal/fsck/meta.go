package fsck

import (
	"fmt"
	"io"
	"path"

	"sekali/internal/storage/store"
	"sekali/internal/vfs"
)

// dirRepair is what would make a start accept the files at the top of the directory again. Whatever it takes out of the
// metadata is kept beside it. The steps are done in their order; a crash between two leaves a directory of which the
// next check says the rest.
type dirRepair struct {
	dir   string
	steps []dirStep
	notes []string // what follows from the steps
}

type dirStep struct {
	what string
	do   func(fs vfs.FS, dir string) error
}

// mend adds a step; one that says the same is there already.
func (k *checker) mend(what string, do func(fs vfs.FS, dir string) error) {
	if k.fix == nil {
		k.fix = &dirRepair{dir: k.dir}
	}
	for _, s := range k.fix.steps {
		if s.what == what {
			return
		}
	}
	k.fix.steps = append(k.fix.steps, dirStep{what, do})
}

func (r *dirRepair) describe(w io.Writer) {
	fmt.Fprintf(w, "\n%s\n", r.dir)
	for _, s := range r.steps {
		fmt.Fprintf(w, "  %s\n", s.what)
	}
	for _, note := range r.notes {
		fmt.Fprintf(w, "  %s\n", note)
	}
}

func (r *dirRepair) apply(fs vfs.FS) error {
	err := vfs.IgnoreMissing(fs.Remove(path.Join(r.dir, store.CleanFile)))
	for _, s := range r.steps {
		if err == nil {
			err = s.do(fs, r.dir)
		}
	}
	if err == nil {
		err = fs.SyncDir(r.dir)
	}
	return err
}

// mendFormat writes a damaged marker anew.
func (k *checker) mendFormat() {
	if _, listed, _ := k.read(store.FeaturesFile); listed {
		k.mendFeatures()
		return
	}
	k.mend(fmt.Sprintf("write %s anew, for format %d", store.FormatFile, store.FormatVersion), store.WriteFormat)
}

// mendIdentity removes a damaged meta.properties.
func (k *checker) mendIdentity() {
	k.mend("remove "+store.PropertiesFile+": the next start writes it anew, with the cluster's id from the metadata and "+
		"a new id of the directory", func(fs vfs.FS, dir string) error {
		return vfs.IgnoreMissing(fs.Remove(path.Join(dir, store.PropertiesFile)))
	})
}

// metaAside copies a file of the metadata to a free name that ends in .cut.
func metaAside(fs vfs.FS, dir, name string) error {
	b, err := vfs.ReadFile(fs, path.Join(dir, name))
	if err != nil {
		return vfs.IgnoreMissing(err)
	}
	to, err := vfs.FreeName(fs, path.Join(dir, name+".cut"))
	if err != nil {
		return err
	}
	return vfs.WriteFileAtomic(fs, dir, path.Base(to), b)
}
