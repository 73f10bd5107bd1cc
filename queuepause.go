package sekali

import (
	"context"

	"sekali/internal/front/queueadmin"
)

// PauseQueue keeps a queue from delivering records to any worker until [DB.ResumeQueue], also across restarts. Records
// that workers have already can be finished, and the topic takes new ones. A missing queue is [ErrNotFound].
func (db *DB) PauseQueue(ctx context.Context, queue string) error {
	_, err := queueadmin.SetPaused(ctx, db.caller, queue, true)
	return err
}

// ResumeQueue ends a pause. Workers that wait get records again within a second.
func (db *DB) ResumeQueue(ctx context.Context, queue string) error {
	_, err := queueadmin.SetPaused(ctx, db.caller, queue, false)
	return err
}
