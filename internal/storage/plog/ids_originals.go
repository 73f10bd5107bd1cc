package plog

import "sekali/internal/storage/idmap"

// verifyOriginals checks that the logs still have the records for which duplicates are to be dropped, since a duplicate
// may be the last good copy. It forgets the ids of batches that were given up, which the files of release 0.3.0 keep.
// No lock is held.
func verifyOriginals(originals []original) (forgot bool, err error) {
	var reading idmap.Reading
	defer reading.End()

	var in *dedup
	var checked offsetRange
	for _, o := range originals {
		covered := o.in == in && checked.from <= o.offset && o.offset < checked.to
		if !o.found || o.verified || covered {
			continue
		}

		var givenUp bool
		in = o.in
		reading.Begin(in.l.ids.node)
		if checked, givenUp, err = in.verifyAt(o.offset); err != nil {
			return forgot, err
		}
		if givenUp {
			forgot = true
			in.forgetRange(checked)
		}
	}
	return forgot, nil
}

func (d *dedup) forgetRange(offsets offsetRange) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.ready.Load() {
		d.table.ForgetRange(offsets.from, offsets.to)
		d.publish()
	}
}

// verifyAt checks the batch at an offset as a read would, also above the high watermark, and returns the offsets for
// which the result holds. It reads nothing if the id was taken from the batch itself and no damage is suspected.
func (d *dedup) verifyAt(offset int64) (checked offsetRange, givenUp bool, err error) {
	l := d.l
	defer l.rep.enterRead().leaveRead()
	_, _, s := l.pin(offset)
	if s == nil {
		return checked, false, l.Err()
	}
	defer s.Unpin()

	if offset < s.ID().Base || offset >= s.NextOffset() { // it was deleted or cut since, and the id with it
		return checked, false, nil
	}
	if unverified, bad := s.Unverified(); unverified+bad == 0 && offset >= d.restored {
		return offsetRange{offset, s.NextOffset()}, false, nil
	}

	if h := s.SoundHeader(offset); h != nil {
		return offsetRange{h.BaseOffset(), h.LastOffset() + 1}, h.GivenUp(), nil
	}

	pos, err := s.Find(offset)
	if err == nil {
		_, err = s.Verify(pos, pos+1)
	}
	if err != nil {
		l.distrust(err)
		return checked, false, err
	}

	w := l.walk(s, s.Size())
	defer w.close()
	h, _, err := w.header(pos)
	if err != nil {
		return checked, false, err
	}
	return offsetRange{h.BaseOffset(), h.LastOffset() + 1}, h.GivenUp(), nil
}
