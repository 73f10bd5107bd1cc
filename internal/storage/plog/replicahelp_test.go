package plog

import (
	"strings"
	"testing"
)

func TestShortReplicaIsNotSentToRepair(t *testing.T) {
	r := newRig(t, func(o *Options) { o.Replicated = true })
	_ = r.marks.persist(MarkDurable, 40)
	r.kill()
	err := r.tryOpen(false)
	if err == nil || !strings.Contains(err.Error(), "replaced from another") || strings.Contains(err.Error(), "--repair") {
		t.Errorf("opened with %v", err)
	}
}
