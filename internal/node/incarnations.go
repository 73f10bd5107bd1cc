package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"log/slog"
	"path"
	"slices"
	"strings"

	"sekali/internal/cluster"
	"sekali/internal/cluster/status"
	"sekali/internal/storage/store"
	"sekali/internal/vfs"
)

// errOldCopy is a directory on which the node has run since it was copied.
var errOldCopy = errors.New("the data directory is an old copy")

// incarnations lists, oldest first, the starts of a directory that the cluster may have as the node's registration.
// Nil means that the directory does not know them.
type incarnations []string

// incarnationsFile is the content of store.IncarnationsFile.
type incarnationsFile struct {
	List incarnations `json:"incarnations"`
	CRC  uint32       `json:"crc"`
}

func (l incarnations) checksum() uint32 {
	return crc32.Checksum([]byte(strings.Join(l, "\n")), crc32.MakeTable(crc32.Castagnoli))
}

func (l incarnations) write(c store.Config) error {
	text, err := json.Marshal(incarnationsFile{l, l.checksum()})
	if err == nil {
		err = vfs.WriteFileAtomic(c.FS, c.Dir, store.IncarnationsFile, append(text, '\n'))
	}
	if err != nil {
		return fmt.Errorf("writing %s: %w", store.IncarnationsFile, err)
	}
	return nil
}

// readIncarnations returns nil for a missing or damaged file, which says nothing about the directory's age.
func readIncarnations(c store.Config, log *slog.Logger) (incarnations, error) {
	name := path.Join(c.Dir, store.IncarnationsFile)
	text, err := vfs.ReadFile(c.FS, name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}

	var f incarnationsFile
	if json.Unmarshal(text, &f) != nil || len(f.List) == 0 || f.CRC != f.List.checksum() {
		log.Warn("a damaged file is rebuilt; this start cannot notice an old copy of the directory", "path", name)
		return nil, nil
	}
	return f.List, nil
}

// checkIncarnations rejects an old copy of the directory unless it can catch up, and changes no file. It keeps the
// registered incarnation and all later ones, whose registrations may still be applied; an earlier one would fail its
// comparison.
func (n *Node) checkIncarnations(ctx context.Context, c store.Config) (err error) {
	m := n.member
	m.known, err = readIncarnations(c, n.log)
	if m.known == nil {
		return err
	}

	state, rev, err := n.cfg.Meta.Snapshot(ctx)
	if err != nil {
		return err
	}
	view := cluster.NewView(state, rev)
	registered := view.Node(m.NodeID)
	if registered == nil {
		return nil
	}

	if i := slices.Index(m.known, registered.Incarnation); i >= 0 {
		m.known = m.known[i:]
		return nil
	}

	// The cluster has registered a start that this directory does not list, so the directory may be an old copy.
	ledger, _ := store.ReadReplicas(c.FS, c.Dir) // the store reports what is wrong with these two files
	id, err := store.ReadIdentity(c.FS, c.Dir)
	if err != nil {
		id = ledger.Identity
	}
	// A directory that has seen the registration's revision is not older than it, and the store rejects another node's.
	if int64(ledger.Rev) >= registered.Epoch || id.NodeID != m.NodeID {
		return nil
	}

	// The same directory's logs are unproven, and another one leaves every ISR. Neither can do harm while other nodes
	// have the records. But a last copy would be lost by this start, although its directory may only be unmounted.
	same := id.DirectoryID == registered.Directory
	last := view.LastCopies(m.NodeID)
	unverified := same && !view.Verifies()
	if len(last) > 0 || unverified {
		return oldCopyError(m.NodeID, c.Dir, last, same)
	}

	f := status.Finding{Kind: status.KindOldCopy, Resolved: true,
		Text: c.Dir + " is older than the directory that this node last ran on, and catches up from the other nodes",
		Help: "if that was not intended, check the node's volume"}
	n.log.Warn(f.Text)
	n.Watchers.Add(func() []status.Finding { return []status.Finding{f} })
	return nil
}

// oldCopyError advises to keep the copy, which may be all that is left of a partition. Without its list of incarnations
// it starts like any restored directory: its logs are unproven, and soleEnds reports what they have lost.
func oldCopyError(node int32, dir string, last []string, sameID bool) error {
	effect, fate := "Its partitions then catch up from the other nodes", "can stay offline until an election by command"
	if sameID {
		fate = "keep the records of this copy and can lose the later ones, which the status then names"
	}
	if len(last) > 0 {
		effect += fmt.Sprintf(", except %d of which it has the only in-sync copy that is known to be whole: %s. Those %s",
			len(last), cluster.Listed(last), fate)
	}

	file := path.Join(dir, store.IncarnationsFile)
	return fmt.Errorf("%w: node %d has run on a newer one than %s, which may lack acknowledged records; put the current "+
		"directory back. Only if that is lost, move %s aside and start the node again. %s; for that, run: mv -- %s %s",
		errOldCopy, node, dir, file, effect, shellWord(file), shellWord(file+".old"))
}

func shellWord(s string) string { return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'" }

// recordIncarnation makes this start's incarnation durable before it is registered. A directory without a list cannot
// know which earlier registration is still under way, so it begins one only after its own.
func (n *Node) recordIncarnation(c store.Config, own string) error {
	if known := n.member.known; known != nil {
		err := append(known, own).write(c)
		if err == nil {
			return nil
		}

		// A full disk must not stop the start, and a list without this start would reject the next one.
		gone := vfs.IgnoreMissing(c.FS.Remove(path.Join(c.Dir, store.IncarnationsFile)))
		if gone = errors.Join(gone, c.FS.SyncDir(c.Dir)); gone != nil {
			return errors.Join(err, gone)
		}
	}

	n.tickers.Go(func() {
		select {
		case <-n.Ready():
		case <-n.closing:
			return
		}

		if err := (incarnations{own}).write(c); err != nil {
			n.log.Warn("an old copy of the directory cannot be noticed until the next start", "err", err)
		}
	})
	return nil
}
