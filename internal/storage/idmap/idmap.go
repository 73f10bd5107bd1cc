// Package idmap is the table of one partition's message ids: which were stored, with what content, where and when. It
// is the counterpart of pidmap, and like it a function of the log, without a lock or a clock of its own. Ids that move
// from the table into runs on disk (package idrun) leave marks, by which they age.
package idmap

import (
	"crypto/sha256"
	"encoding/binary"
	"hash/maphash"
	"math/bits"

	"github.com/cespare/xxhash/v2"
)

const (
	// BytesPerID is the memory that is counted for an id in a table: the most that its entry and its index take.
	BytesPerID = 48
	// MaxIDsDefault stands in for Config.MaxIDs where a limit is needed and none is set. It is also what a release
	// without runs holds and rebuilds by default.
	MaxIDsDefault = 500_000
	// IDBytesMax is the length of the longest id.
	IDBytesMax = 256
	// RequestHeader is the one header that counts as content. A record that has it always conflicts by rejection.
	RequestHeader = "sekali-request"
)

// Config is the sekali.dedup.* settings of a topic.
type Config struct {
	WindowMs      int64 // 0: the topic has no ids
	Header        string
	MaxIDs        int  // for each partition; 0: not set
	PerPartition  bool // scope=partition
	Forget        bool // when.full=forget
	DropConflicts bool // on.conflict=drop
	Require       bool // require.id
}

// On reports whether the topic has a window.
func (c Config) On() bool { return c.WindowMs > 0 }

// TopicWide reports whether an id counts across all partitions of the topic.
func (c Config) TopicWide() bool { return c.On() && !c.PerPartition }

// Limit is how many ids the leader of a partition remembers, or 0 if only the window limits them.
func (c Config) Limit() int {
	if c.MaxIDs == 0 && c.Forget {
		return MaxIDsDefault
	}
	return c.MaxIDs
}

// Digest is the first 128 bits of an id's SHA-256: no writer can find two ids that share one.
type Digest [2]uint64

// DigestOf returns the digest of an id.
func DigestOf(id []byte) Digest {
	sum := sha256.Sum256(id)
	return Digest{binary.BigEndian.Uint64(sum[:]), binary.BigEndian.Uint64(sum[8:])}
}

// secret keys the index, so that a writer cannot crowd one place in it by searching for digests.
var secret = Digest{maphash.String(maphash.MakeSeed(), "0"), maphash.String(maphash.MakeSeed(), "1")}

func (d Digest) hash() uint64 {
	hi, lo := bits.Mul64(d[0]^secret[0], d[1]^secret[1])
	return hi ^ lo
}

// contentOf hashes what must be equal in two records of one id. Null differs from empty.
func contentOf(key, value, request []byte) uint64 {
	var b [48]byte
	for i, p := range [...][]byte{key, value, request} {
		if p != nil {
			binary.BigEndian.PutUint64(b[16*i:], uint64(len(p))+1)
			binary.BigEndian.PutUint64(b[16*i+8:], xxhash.Sum64(p))
		}
	}
	return xxhash.Sum64(b[:])
}

// Entry is one stored id.
type Entry struct {
	Digest  Digest
	Content uint64
	Offset  int64
}

// Stamp is when ids were settled.
type Stamp struct {
	Second  uint32 // since 1970, rounded up
	Guessed bool   // the ids are from before the window was set, and may be much older than Second
}

// StampAt returns the stamp of a wall time in milliseconds.
func StampAt(ms int64) Stamp { return Stamp{Second: uint32(min(max(ms+999, 0)/1000, 1<<32-1))} }

// Ms returns the wall time of a stamp in milliseconds.
func (s Stamp) Ms() int64 { return int64(s.Second) * 1000 }
