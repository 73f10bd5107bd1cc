package etcdmeta

import (
	"errors"
	"fmt"
	"path"
	"strings"
	"syscall"

	"sekali/internal/cluster/metacheck"
)

// replaced is the error of a member that the others have removed. The next start finds out whether the node may return.
func (s *Store) replaced() error {
	return fmt.Errorf("the etcd member of node %d %w, after healing, `sekali cluster replace` or a start on another "+
		"directory; start this node again: if its place is still its own, it keeps its logs, sets %s aside and rejoins",
		s.cfg.NodeID, ErrReplaced, MemberDir(s.cfg.Dir))
}

// outdated is the error of a member whose log was cut or put back from a copy.
func (s *Store) outdated(sign string) error {
	return s.damaged(fmt.Errorf("%s: %w", sign, metacheck.MarkOutdated(s.cfg.Dir)))
}

// shortages are the errors of the machine, with their remedies.
var shortages = []struct {
	errno  syscall.Errno
	remedy string
}{
	{syscall.ENOSPC, "free some space on their file system"},
	{syscall.EDQUOT, "raise the disk quota"},
	{syscall.EFBIG, "raise the limit on the size of files"},
	{syscall.EMFILE, "raise the limit on open files (ulimit -n, LimitNOFILE)"},
	{syscall.ENOMEM, "give the process more memory or address space"},
	{syscall.EROFS, "make their file system writable"},
	{syscall.EACCES, "give the daemon's user access to them"},
	{syscall.EPERM, "give the daemon's user access to them"},
}

// damaged adds the remedy to an error of the member's files.
func (s *Store) damaged(err error) error {
	dir := MemberDir(s.cfg.Dir)
	if _, ok := errors.AsType[*metacheck.Damage](err); ok {
		return fmt.Errorf("etcd: %w; start this node again: it keeps its logs, sets %s aside and copies the metadata "+
			"from the other nodes", err, dir)
	}
	if strings.Contains(err.Error(), "conflict with committed entry") { // raft's words for two histories
		return s.cfg.forked([]int32{s.Leader()}, true)
	}
	for _, short := range shortages {
		if strings.Contains(err.Error(), short.errno.Error()) { // etcd's fatal errors arrive as text
			return fmt.Errorf("etcd: %w; leave the files in %s as they are, %s and start this node again", err, dir,
				short.remedy)
		}
	}

	return fmt.Errorf("etcd: %w; start this node again. If that fails in the same way and the other nodes are up, "+
		"move %s aside: the node then keeps its logs and copies the metadata from them", err, dir)
}

// forked is the error of a member that these nodes contradict. Only a sealed database is known not to be damaged.
func (c Config) forked(nodes []int32, sealed bool) error {
	cause := "passes its checksums, so one of them was probably put back to an earlier state while this node was down"
	if !sealed {
		cause = "has no checksums yet, so it is damaged or one of them was put back to an earlier state"
	}
	return fmt.Errorf("%w: nodes %v hold other content. %s %s. Keep %s, which may hold the only copy of acknowledged "+
		"records: move it aside, read them after `sekali cluster detach`, and start this node on a new directory. If "+
		"the others have taken no write since, grow a new cluster from this directory instead; see "+
		`"Two histories" in docs/metadata.md`, ErrForked, nodes, MemberDir(c.Dir), cause, path.Dir(c.Dir))
}
