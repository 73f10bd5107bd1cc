package batch

// skimHead is what skim reads of a record before it has held a position against the bytes there are: four numbers of
// two bytes and the attributes.
const skimHead = 9

// skim passes over the records from number i, at pos, up to number count, for as long as they are of the commonest kind
// and break no rule: in their place, all numbers of one or two bytes, no headers, the time within its bounds. It
// returns the first other one. It refuses nothing: what is wrong with that record, if anything, is for split and check
// to say. Not for a picky walker.
func (w *walker) skim(buf []byte, pos int, i, count int32) (int, int32) {
	for ; i < count && len(buf)-pos >= skimHead; i++ {
		size, at := short(buf, pos)
		end := at + size>>1
		delta, at := short(buf, at+1)
		offset, at := short(buf, at)
		key, at := short(buf, at)
		at += key >> 1
		if (size|delta)&1 != 0 || offset != int(i)<<1 || key&1 != 0 && key != 1 || end > len(buf) || at+2 > end {
			break
		}
		value, at := short(buf, at)
		t := w.baseTime + int64(delta>>1)
		if value&1 != 0 || at+value>>1+1 != end || buf[end-1] != 0 || t < w.calm {
			break
		}
		if t > w.found.MaxTime {
			if w.limits.timed && t > w.limits.timeMax {
				break
			}
			w.found = Checked{t, i}
		}
		pos = end
	}
	return pos, i
}

// short reads a number of one or two bytes, both of which are there, and leaves it zig-zag: odd is negative, 1 a null.
// A longer one comes out as negative.
func short(b []byte, i int) (zigzag, next int) {
	if b[i] < 0x80 {
		return int(b[i]), i + 1
	}
	if b[i+1] < 0x80 {
		return int(b[i]&0x7f) | int(b[i+1])<<7, i + 2
	}
	return 3, i
}
