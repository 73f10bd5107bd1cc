package metrics

import "sekali/internal/storage/plog"

// Deleting does nothing: only a deletion that has happened is logged.
func (e *events) Deleting(*plog.Log, int64) {}
