package engine

import (
	"errors"
	"testing"

	"sekali/internal/group"
	"sekali/internal/storage/store"
	"sekali/internal/vfs"
	"sekali/meta"
)

// Committed offsets of an imported directory do not expire until Kafka's settings are given.
func TestImportedOffsetsAreKept(t *testing.T) {
	m, week := vfs.NewMem(), group.Defaults().RetainMs
	usual := func(c *Config) { c.Groups.RetainMs = week }
	w := start(t, m, usual)
	w.topic("orders", 1)
	dir := w.e.st.Dir()
	w.stop()
	stock, err := store.ParseServer(map[string]string{"log.retention.hours": "168"})
	noError(t, errors.Join(err, m.Remove(dir+"/"+store.FormatFile), m.Remove(dir+"/"+meta.LogName)))
	for want, defaults := range map[int64]store.TopicConfig{-1: {}, week: stock} {
		w = start(t, m, usual, func(c *store.Config) { c.Topic = defaults })
		if got := w.e.c.Groups.RetainMs; got != want {
			t.Errorf("offsets are kept for %d ms, want %d", got, want)
		}
		w.stop()
	}
}
