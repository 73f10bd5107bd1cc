package plog

import (
	"strings"
	"testing"
)

// TestBusyLogHurries: in written mode a log does not wait for the tick with megabytes unflushed.
func TestBusyLogHurries(t *testing.T) {
	for written, want := range map[bool]int{true: 2, false: 0} {
		asked := 0
		r := newRig(t, func(o *Options) { o.Config.SegmentBytes, o.Written, o.Hurry = 16<<20, written, func() { asked++ } })
		for seq := range int32(10) {
			if _, err := r.log.Append(in(values(1, 0, seq, 0, strings.Repeat("v", hurryBytes/4)))); err != nil {
				t.Fatal(err)
			}
		}
		if asked != want {
			t.Errorf("written %v: asked for %d rounds, want %d", written, asked, want)
		}
	}
}
