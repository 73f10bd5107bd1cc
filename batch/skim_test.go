package batch

import "testing"

// TestSkimAgreesWithSplit: whatever one byte of a record is changed to and wherever the bytes end, skim passes over it
// only if split finds it well-formed, of that length, in its place and in time.
func TestSkimAgreesWithSplit(t *testing.T) {
	for _, r := range []Record{
		{OffsetDelta: 1, Value: make([]byte, 3)},
		{OffsetDelta: 1, TimeDelta: 1, Key: make([]byte, 4), Value: []byte{}},
		{OffsetDelta: 64, TimeDelta: 64, Key: make([]byte, 64), Value: make([]byte, 64)},
		{OffsetDelta: 8191, TimeDelta: 8191, Key: []byte{0x80}, Value: []byte{0x80, 0, 2}},
	} {
		passes := func(buf []byte) bool {
			w := walker{baseTime: 100, limits: Limits{}.Times(100+r.TimeDelta, 1, 1), found: Checked{-1, 0}}
			w.calm = w.limits.timeMin
			end, i := w.skim(buf, 0, r.OffsetDelta, r.OffsetDelta+1)
			if i == r.OffsetDelta && end == 0 {
				return false
			}
			var f fields
			n, at := vint(buf, 0)
			if at < 0 || at+int(n) != end || !split(buf[at:end], &f) || f.offset != r.OffsetDelta ||
				f.time < r.TimeDelta-1 || f.time > r.TimeDelta+1 || w.found != (Checked{100 + f.time, f.offset}) {
				t.Fatalf("passed over %x up to %d", buf, end)
			}
			return true
		}
		buf := append(r.append(nil), 0, 0, 0, 0)
		if !passes(buf) {
			t.Errorf("stopped at %+v", r)
		}
		for at, was := range buf {
			for c := range 256 {
				buf[at] = byte(c)
				for n := at; n <= len(buf); n++ {
					passes(buf[:n:n])
				}
			}
			buf[at] = was
		}
	}
}
