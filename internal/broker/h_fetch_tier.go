package broker

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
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

// failDownloads gives the partitions that are still being downloaded an error that clients retry (B11).
func (f *fetch) failDownloads() {
	for i := range f.parts {
		if p := &f.parts[i]; p.download != nil {
			p.code = old(kerr.KafkaStorageError.Code, f.version)
		}
	}
}
