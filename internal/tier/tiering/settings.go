package tiering

import (
	"time"

	"sekali/internal/blob/bucket"
)

// Settings are a node's settings of tiered storage.
type Settings struct {
	Enabled bool
	bucket.Config
	CacheBytes          int64
	BackupIntervalMs    int64 // negative: no periodic backups
	DeleteDelay         time.Duration
	Interval            time.Duration // between two looks at a partition
	Copiers, Readers    int
	CopyRate, FetchRate int64 // bytes a second
	ScrubRate           int64 // bytes a second; negative: no scrub
	ListTimeout         time.Duration
}
