package batch

import "errors"

// errEnough ends a visit early.
var errEnough = errors.New("batch: enough records seen")

// Times calls fn with the offset and the timestamp of each record, in order, until fn returns false. Unlike Records it
// holds no record in memory, however large the batch is. fn must not decompress another batch. Errors are those of
// Records, for the part of the batch that was read.
func (v View) Times(fn func(offset, ms int64) bool) error {
	base, appendTime := v.BaseOffset(), v.Attrs().AppendTime()
	return v.visit(recordsMax, func(_, offset int32, ms int64, _ int) error {
		if appendTime {
			ms = v.MaxTime()
		}
		if !fn(base+int64(offset), ms) {
			return errEnough
		}
		return nil
	})
}

// RecordErrors calls fn for each record that Validate rejects under l, in order, until fn returns false; err is what
// Validate returned. After a missing key or a timestamp out of range the batch is read once more, and every record with
// either fault is reported (KIP-467), up to the first one that cannot be read. ErrAppendTime is a fault of every
// record's timestamp. Any other RecordError is reported alone; a fault of the whole batch names no record. fn must not
// decompress another batch.
func (v View) RecordErrors(l Limits, err error, fn func(RecordError) bool) {
	appendTime := errors.Is(err, ErrAppendTime)
	if first, ok := errors.AsType[*RecordError](err); ok && first.Text != textKey && first.Text != textTime {
		fn(*first)
		return
	} else if !ok && !appendTime {
		return
	}

	limit := l.DecodedMax
	if limit <= 0 {
		limit = DecodedMax
	}

	// An error here lies after the record that Validate stopped at; the batch is rejected in any case.
	_ = v.visit(limit, func(i, _ int32, ms int64, keyLen int) error {
		more := true
		switch {
		case l.lacksKey(keyLen):
			more = fn(RecordError{i, codeInvalid, textKey})
		case appendTime:
			more = fn(RecordError{i, codeTimestamp, ErrAppendTime.Error()})
		case l.outOfRange(ms):
			more = fn(RecordError{i, codeTimestamp, textTime})
		}
		if !more {
			return errEnough
		}
		return nil
	})
}

func (l *Limits) lacksKey(keyLen int) bool { return keyLen < 0 && l.RequireKey }

func (l *Limits) outOfRange(ms int64) bool {
	return l.timed && ms != -1 && (ms < l.timeMin || ms > l.timeMax)
}

// visit calls fn for each well-formed record, decompressing at most limit bytes through one window.
func (v View) visit(limit int, fn func(i, offset int32, ms int64, keyLen int) error) (err error) {
	w := walker{buf: v[HeaderLen:], last: true, baseTime: v.BaseTime(), picky: true, visit: fn}
	switch codec := v.Attrs().Codec(); {
	case codec == None, v.Count() == 0 && len(v) == HeaderLen:
		// The records are not compressed, or there are none, so the walker reads the batch in place.
	case codec > Zstd:
		return ErrCodec
	default:
		w.src = open(codec, v[HeaderLen:], limit)
		defer w.src.close()
		w.buf, w.last, err = w.src.first()
		if err != nil {
			return err
		}
	}

	err = w.run(v.Count())
	if errors.Is(err, errEnough) {
		return nil
	}
	return err
}
