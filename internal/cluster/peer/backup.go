package peer

// HasBackup reports whether the message belongs to a backup. Such a message has no other entries.
func (r *Replication) HasBackup() bool { return len(r.BackupRequests)+len(r.BackupResponses) > 0 }

// BackupStep is what the node that takes a backup asks of a leader.
type BackupStep int32

// The steps, in their order. Each but the last gets one response.
const (
	BackupBegin   BackupStep = iota + 1 // commit what Partitions hold, and stop their compaction
	BackupHold                          // hold decisions back, and complete those that are taken
	BackupOffsets                       // take the images of the internal topics
	BackupRecords                       // take the other images
	BackupRelease                       // end the hold, which must have lasted; shorten the tiered Partitions
	BackupRead                          // send the next piece of the images
	BackupEnd                           // give everything up, as when the link breaks
)

// BackupRequest is one step of a backup.
type BackupRequest struct {
	Session    int64
	Step       BackupStep
	Partitions []Target

	// OmitWindows asks BackupRelease for plog.Tier.OmitWindow. An earlier release ignores it, and sends the windows.
	OmitWindows bool
}

func (e *BackupRequest) fields(c *codec) {
	integer(c, 1, &e.Session)
	integer(c, 2, &e.Step)
	list(c, 3, &e.Partitions)
	c.flag(4, &e.OmitWindows)
}

// BackupResponse responds to the oldest open BackupRequest of its session.
type BackupResponse struct {
	Session  int64
	Failure  string // ends the session
	Size     int64  // of BackupRelease: about how many bytes the images have
	Features string // of BackupRelease: those of the node's directory, separated by spaces
	Data     []byte // of BackupRead; none at the end
}

func (e *BackupResponse) fields(c *codec) {
	integer(c, 1, &e.Session)
	c.text(2, &e.Failure)
	integer(c, 3, &e.Size)
	c.text(4, &e.Features)
	c.payload(5, &e.Data)
}
