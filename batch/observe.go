package batch

// Observer sees the records of a batch while Validate walks them, so that the batch is decompressed once.
type Observer interface {
	// Observe is called for each well-formed record, in order, also in a batch that is then rejected. It must keep
	// nothing of what it is given, and must not decompress another batch. A nil key or value is null.
	Observe(offsetDelta int32, key, value []byte, headers Headers)
}

// Observed returns l with an observer for the walk that Deep asks for.
func (l Limits) Observed(o Observer) Limits {
	l.observer = o
	return l
}

// Headers is the encoded headers of a well-formed record.
type Headers struct{ p []byte }

// Next returns the next header, or false after the last one. A nil value is null.
func (h *Headers) Next() (key, value []byte, ok bool) {
	if len(h.p) == 0 {
		return nil, nil, false
	}
	key, at, n, end := splitHeader(h.p, 0)
	value, h.p = span{at, n}.cut(h.p), h.p[end:]
	return key, value, true
}

// observe shows the observer the record that split found in body.
func (w *walker) observe(body []byte, f *fields) {
	w.limits.observer.Observe(f.offset, f.part[0].cut(body), f.part[1].cut(body), Headers{body[f.hdrAt:]})
}

// observeBig is big for a walk with an observer, which needs the record in one piece. The piece grows with the bytes
// that arrive, never by the length that the record claims.
func (w *walker) observeBig(n int, i int32) error {
	var body []byte
	for {
		k := min(n-len(body), len(w.buf)-w.pos)
		body = append(body, w.buf[w.pos:w.pos+k]...)
		w.pos += k
		if len(body) == n || w.last {
			break
		}
		if !w.refill() {
			return w.err
		}
	}

	var f fields
	if len(body) < n || !split(body, &f) {
		return &RecordError{i, codeInvalid, textStructure}
	}
	w.observe(body, &f)
	return w.check(i, f.offset, f.time, f.part[0].n)
}
