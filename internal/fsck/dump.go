package fsck

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path"
	"strings"

	"sekali/internal/base/retention"
	"sekali/internal/cli/render"
	"sekali/internal/storage/checkpoint"
	"sekali/internal/storage/idmap"
	"sekali/internal/storage/offsetlist"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/recycle"
	"sekali/internal/storage/space"
	"sekali/internal/storage/store"
	"sekali/internal/storage/wal"
	"sekali/internal/vfs"
	"sekali/meta"
)

// DumpOptions say how much Dump shows, and in which form.
type DumpOptions struct {
	Records bool // records too, not only batches
	JSON    bool // one JSON object per line

	// StoppedDir is the absolute path of the file's data directory, if no daemon runs on it. A .log is then shown with
	// what the write-ahead log holds of it.
	StoppedDir string
}

// Dump writes the content of one file of a data directory; its name says what it is. A *DamageError follows what could
// be read. Any other error means that the file could not be shown.
func Dump(fs vfs.FS, name string, out io.Writer, o DumpOptions) error {
	d := dumper{fs: recycle.View(fs), name: name, out: out, records: o.Records, json: o.JSON, dataDir: o.StoppedDir}
	return d.dump()
}

// DamageError is a file that is not what its name says from a position on.
type DamageError struct {
	path string
	pos  int64
	what string
}

// Error names the file and the place.
func (e *DamageError) Error() string {
	return fmt.Sprintf("%s, position %d: %s", e.path, e.pos, e.what)
}

// dumper shows one file. One goroutine owns it.
type dumper struct {
	fs      vfs.FS
	name    string
	out     io.Writer
	records bool
	json    bool
	dataDir string
}

// field is one name and value of a line.
type field struct {
	name  string
	value any
}

// line writes one thing that the file holds.
func (d *dumper) line(fields ...field) error {
	if d.json {
		var b strings.Builder
		for i, f := range fields {
			v, err := json.Marshal(f.value)
			if err != nil {
				return err
			}
			fmt.Fprintf(&b, "%s%q:%s", []string{",", "{"}[btoi(i == 0)], f.name, v)
		}
		_, err := fmt.Fprintf(d.out, "%s}\n", b.String())
		return err
	}

	words := make([]string, 0, len(fields))
	for _, f := range fields {
		value := f.value
		if s, ok := value.(string); ok && (s == "" || strings.ContainsFunc(s, unprintable)) {
			value = fmt.Sprintf("%q", s)
		}
		words = append(words, fmt.Sprintf("%s=%v", f.name, value))
	}
	_, err := fmt.Fprintln(d.out, strings.Join(words, " "))
	return err
}

func (d *dumper) damage(pos int64, what string) error { return &DamageError{d.name, pos, what} }

// dump finds out by the name what the file is. What a file was renamed or copied to (.tmp, .deleted, .cleaned, .swap)
// is shown as what it was.
func (d *dumper) dump() error {
	st, err := d.fs.Stat(d.name)
	if err != nil {
		return err
	}
	if st.IsDir {
		return fmt.Errorf("%s is a directory; sekali check verifies one", d.name)
	}

	base := path.Base(d.name)
	if at, kind, _, ok := segmentName(base); ok {
		return d.segmentFile(at, kind)
	}
	if base == wal.RingFile {
		return d.ring()
	}
	if _, ok := idmap.ParseRunName(base); ok {
		return d.idRun()
	}
	if prefix, shard, ok := snapshotOf(strings.TrimSuffix(base, ".tmp")); ok {
		return d.coordSnapshot(prefix, shard)
	}

	show, ok := map[string]func([]byte) error{
		store.FormatFile: d.format, store.PropertiesFile: d.properties, store.TopicIDFile: d.topicID,
		store.CleanFile: d.text, store.LockFile: d.text, reserveName: d.text, store.ManifestFile: d.text,
		space.SpareFile: d.text, retention.ClockFile: d.text, checkpoint.DamageFile: d.text,
		epochName: d.epochs, plog.AbortedFile: d.aborted, plog.HolesFile: d.holes,
		store.RecoveryFile: d.offsets, store.StartFile: d.offsets, store.MarkFile: d.offsets,
		store.CleanerFile: d.offsets, store.HighFile: d.offsets, store.ScrubFile: d.offsets,
		store.FeaturesFile: d.text, store.ReplicasFile: d.offsets, store.IncarnationsFile: d.text,
		store.StopFile: d.text,
		meta.LogName:   d.metaLog, meta.SnapshotName: d.metaSnapshot, wal.ControlFile: d.control,
	}[strings.TrimSuffix(base, ".tmp")]
	if _, ids := idmap.ParseName(strings.TrimSuffix(base, ".tmp")); ids {
		show, ok = d.idFile, true
	}
	if id, list := offsetlist.ParseName(strings.TrimSuffix(base, ".tmp")); list {
		show, ok = func(b []byte) error { return d.offsetList(id, b) }, true
	}
	if !ok {
		return fmt.Errorf("%s is no file of a data directory by its name", d.name)
	}

	b, err := d.readWhole(strings.TrimSuffix(base, ".tmp"))
	if err != nil {
		return err
	}
	return show(b)
}

// readWhole reads the file under the limit of its kind.
func (d *dumper) readWhole(kind string) ([]byte, error) {
	switch kind {
	case store.FormatFile, store.PropertiesFile, store.TopicIDFile, store.CleanFile, store.LockFile:
		return vfs.ReadFileMax(d.fs, d.name, vfs.SettingsFileMax)
	case store.ManifestFile:
		return vfs.ReadFileMax(d.fs, d.name, vfs.ListFileMax)
	}
	return vfs.ReadFile(d.fs, d.name)
}

// text shows a file that is one line of text, or nothing.
func (d *dumper) text(b []byte) error { return d.line(field{"text", strings.TrimSpace(string(b))}) }

func (d *dumper) format(b []byte) error {
	v, err := store.DecodeFormat(b)
	if err != nil {
		return d.damage(0, err.Error())
	}
	return d.line(field{"format", v})
}

func (d *dumper) properties(b []byte) error {
	id, err := store.DecodeIdentity(b)
	if err != nil {
		return d.damage(0, err.Error())
	}
	return d.line(field{"cluster.id", id.ClusterID}, field{"node.id", id.NodeID}, field{"directory.id", id.DirectoryID})
}

func (d *dumper) topicID(b []byte) error {
	id, err := store.DecodePartitionID(b)
	if err != nil {
		return d.damage(0, err.Error())
	}
	return d.line(field{"topic_id", id.String()})
}

func (d *dumper) offsets(b []byte) error {
	list, fault := checkpoint.DecodeOffsets(b)
	for _, l := range list {
		err := d.line(field{"topic", l.Topic}, field{"partition", l.Partition}, field{"offset", l.Offset})
		if err != nil {
			return err
		}
	}
	return d.faulty(fault)
}

func (d *dumper) epochs(b []byte) error {
	list, fault := checkpoint.DecodeEpochs(b)
	for _, l := range list {
		if err := d.line(field{"leader_epoch", l.Epoch}, field{"start_offset", l.Start}); err != nil {
			return err
		}
	}
	return d.faulty(fault)
}

func (d *dumper) aborted(b []byte) error {
	list, fault := decodeAbortedLines(b)
	for _, l := range list {
		err := d.line(field{"base_offset", l.base}, field{"below_offset", l.end}, field{"entries", l.sum.Entries},
			field{"checksum", fmt.Sprintf("%08x", l.sum.CRC)})
		if err != nil {
			return err
		}
	}
	return d.faulty(fault)
}

func (d *dumper) holes(b []byte) error {
	h, err := plog.DecodeHoles(b)
	if err != nil {
		return d.damage(0, err.Error())
	}

	if err := d.line(field{"holes_below", h.Below}); err != nil {
		return err
	}
	for _, s := range h.Sizes {
		if err := d.line(field{"base_offset", s.Base}, field{"end_offset", s.End}, field{"bytes", s.Bytes}); err != nil {
			return err
		}
	}
	return nil
}

func (d *dumper) faulty(fault *checkpoint.Fault) error {
	if fault == nil {
		return nil
	}
	return d.damage(fault.Pos, fault.Why)
}

// metaLog shows each change with the position of its record.
func (d *dumper) metaLog(b []byte) error {
	log, err := meta.DecodeLog(d.name, b)
	if damage, ok := errors.AsType[*meta.CorruptError](err); ok && len(log.Changes) == 0 {
		return d.damage(damage.Pos, damage.Err.Error())
	}

	if lerr := d.line(field{"base_revision", log.Base}); lerr != nil {
		return lerr
	}

	pos := int64(20) // behind the header
	for _, c := range log.Changes {
		for _, op := range c.Ops {
			value, _ := render.Text(op.Value)
			fields := []field{{"position", pos}, {"revision", c.Rev}, {"key", op.Key}}
			switch {
			case op.Value == nil:
				fields = append(fields, field{"deleted", true})
			case value != nil:
				fields = append(fields, field{"value", *value})
			default:
				fields = append(fields, field{"value", fmt.Sprintf("%x", op.Value)})
			}
			if err := d.line(fields...); err != nil {
				return err
			}
		}

		// A record has 12 bytes before its content, whose length is in the second four.
		pos += 12 + int64(b[pos+4])<<24 + int64(b[pos+5])<<16 + int64(b[pos+6])<<8 + int64(b[pos+7])
	}

	if damage, ok := errors.AsType[*meta.CorruptError](err); ok {
		return d.damage(damage.Pos, damage.Err.Error())
	}
	if log.Torn != nil {
		return d.damage(log.End, "torn: "+log.Torn.Error())
	}
	return err
}

func (d *dumper) metaSnapshot(b []byte) error {
	state, rev, err := meta.DecodeSnapshot(d.name, b)
	if err != nil {
		return d.damage(0, err.Error())
	}

	if err = d.line(field{"revision", rev}, field{"keys", state.Len()}); err != nil {
		return err
	}

	state.Range("", func(it meta.Item) bool {
		value := fmt.Sprintf("%x", it.Value)
		if text, _ := render.Text(it.Value); text != nil {
			value = *text
		}
		err = d.line(field{"revision", it.Rev}, field{"key", it.Key}, field{"value", value})
		return err == nil
	})
	return err
}
