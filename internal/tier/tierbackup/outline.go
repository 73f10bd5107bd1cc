package tierbackup

import (
	"context"
	"errors"
	"io"
	"path"
	"strings"

	"sekali/internal/backup"
	"sekali/internal/blob"
	"sekali/internal/storage/checkpoint"
	"sekali/internal/storage/store"
	"sekali/internal/tier/tierformat"
	"sekali/internal/vfs"
	"sekali/meta"
)

const (
	outlineDir = "/backup"
	epochFile  = "leader-epoch-checkpoint"
)

// outline is what the small files of a backup say of it.
type outline struct {
	files      *vfs.Mem // below outlineDir
	hasObjects bool     // the backup includes the default bucket
	state      *meta.State
	rev        meta.Rev
	names      map[tierformat.ID]store.TP
	logs       map[tierformat.ID]tierformat.Manifest // their offsets and leader epochs
}

// readOutline downloads the files at the top of a backup, its manifests and its epoch checkpoints into memory, and
// reads the metadata and the logs' offsets from them.
func readOutline(ctx context.Context, source *backup.Source) (o *outline, err error) {
	o = &outline{files: vfs.NewMem(), logs: map[tierformat.ID]tierformat.Manifest{}}
	files := blob.NewDir(o.files, outlineDir)
	err = source.Files(ctx, func(name string) bool {
		top, below, nested := strings.Cut(name, "/")
		o.hasObjects = o.hasObjects || top == store.RemoteDir
		return !nested || top == store.ManifestsDir || below == epochFile
	}, func(name string, content io.Reader) error {
		b, err := io.ReadAll(content)
		if err != nil {
			return err
		}
		return blob.PutBytes(ctx, files, name, b)
	})
	if err == nil {
		o.state, o.rev, err = meta.Read(outlineDir, o.files)
	}
	if err == nil {
		o.names, err = partitionsIn(o.state)
	}
	if err == nil {
		err = o.readLogs()
	}
	return o, err
}

func (o *outline) readLogs() error {
	starts, startsErr := store.ReadOffsets(o.files, outlineDir, store.StartFile)
	ends, endsErr := store.ReadOffsets(o.files, outlineDir, store.MarkFile)

	for id, tp := range o.names {
		at := store.Place{Topic: tp.Topic, Partition: tp.Partition}
		log := tierformat.Manifest{Start: starts[at], End: ends[at]}
		b, _ := vfs.ReadFile(o.files, path.Join(outlineDir, tp.String(), epochFile)) // without it they are unknown
		epochs, _ := checkpoint.DecodeEpochs(b)
		for _, e := range epochs {
			log.BeginEpoch(e.Epoch, e.Start)
		}
		o.logs[id] = log
	}
	return errors.Join(startsErr, endsErr)
}

// partitionsIn leaves out the topics that are being deleted.
func partitionsIn(state *meta.State) (map[tierformat.ID]store.TP, error) {
	topics, _, err := store.ReadCatalog(state)
	all := map[tierformat.ID]store.TP{}
	for _, t := range topics {
		for n := int32(0); n < t.Partitions && !t.Deleting; n++ {
			all[tierformat.ID{Topic: t.ID, Partition: n}] = store.TP{Topic: t.Name, ID: t.ID, Partition: n}
		}
	}
	return all, err
}

// keyIn takes a damaged key for an empty one.
func keyIn(state *meta.State, id tierformat.ID) (k tierformat.Key, exists bool) {
	item, exists := state.Get(id.Key())
	k, _ = tierformat.DecodeKey(item.Value)
	return k, exists
}
