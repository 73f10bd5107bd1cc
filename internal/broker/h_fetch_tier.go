package broker

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/broker/api"
	"sekali/internal/front/fronttag"
	"sekali/internal/storage/plog"
	"sekali/internal/tier/whole"
)

// downloadWait is how long a Fetch that has nothing else waits for the bucket, whatever wait it asks for. It is below
// the time that clients allow a request on top of their wait.
const downloadWait = 5 * time.Second

// deadline returns when a Fetch must respond. One that has nothing to send while a partition is being downloaded (cold)
// gets more time, since some clients take an empty response for the end of the partition.
func (f *fetch) deadline(nothing bool) (ends time.Duration, cold bool) {
	for i := 0; nothing && i < len(f.parts); i++ {
		if f.parts[i].download != nil {
			return max(f.ends, f.c.ident.Load().limitWait(f.slot.read+downloadWait)), true
		}
	}
	return f.ends, false
}

// readCode is the code for a failed read of a partition, from the disk or the bucket.
func (f *fetch) readCode(log *plog.Log, err error) int16 {
	if f.ownClient && errors.Is(err, whole.ErrUnreachable) && !errors.Is(err, whole.ErrDamaged) {
		return fronttag.BucketDown
	}
	return old(api.ByID(f.c.s.rangeCode(log, err), f.cx.IDs), f.version)
}

// failDownloads gives the partitions that are still being downloaded an error that clients retry (B11).
func (f *fetch) failDownloads() {
	code := old(kerr.KafkaStorageError.Code, f.version)
	if f.ownClient {
		code = fronttag.Downloading
	}
	for i := range f.parts {
		if p := &f.parts[i]; p.download != nil {
			p.code = code
		}
	}
}
