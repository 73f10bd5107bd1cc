package broker

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// downloadWait is how long a Fetch that has nothing else waits for the bucket, whatever wait it asks for. It is below
// the time that clients allow a request on top of their wait.
const downloadWait = 5 * time.Second

// awaitDownloads keeps a Fetch without any records waiting while one of its partitions is being downloaded, and reports
// whether that is so. Some clients take an empty response for the end of the partition.
func (f *fetch) awaitDownloads() bool {
	for i := range f.parts {
		if f.parts[i].download != nil {
			f.ends = max(f.ends, f.c.ident.Load().limitWait(f.slot.read+downloadWait))
			return true
		}
	}
	return false
}

// failDownloads gives the partitions that are still being downloaded an error that clients retry (B11).
func (f *fetch) failDownloads() {
	for i := range f.parts {
		if p := &f.parts[i]; p.download != nil {
			p.code = old(kerr.KafkaStorageError.Code, f.version)
		}
	}
}
