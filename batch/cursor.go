package batch

// Cursor reads the records of one batch after another. Unlike Records it keeps its memory from batch to batch, so it
// allocates nothing once it has seen the names of the headers. Its zero value is ready.
type Cursor struct {
	// Record is the one that Next has moved to. Its slices are valid until the next call of Next, Open or Close.
	Record

	rest        []byte
	stream      *stream
	read, count int32
	fields      fields
}

// Open moves before the first record of a batch, which it decompresses as Records does.
func (c *Cursor) Open(v View) (err error) {
	c.Close()
	c.rest, c.stream, err = v.plain()
	if err != nil {
		c.rest = nil
		return err
	}
	c.count = v.Count()
	return nil
}

// Next moves to the next record, and returns false behind the last. Its errors are those of Records.
func (c *Cursor) Next() (bool, error) {
	p := c.rest
	if c.read >= c.count {
		if len(p) > 0 {
			return false, ErrTrailing
		}
		return false, nil
	}
	if c.plain(p) {
		return true, nil
	}

	if len(p) == 0 {
		return false, &RecordError{c.read, codeInvalid, textMissing}
	}
	n, at := vint(p, 0)
	if at < 0 || n < 0 || int(n) > len(p)-at || !split(p[at:at+int(n)], &c.fields) {
		return false, &RecordError{c.read, codeInvalid, textStructure}
	}

	c.fill(p[at:], &c.fields)
	c.rest = p[at+int(n):]
	c.read++
	return true, nil
}

// plain moves to a record that has a value, no headers and only numbers of up to two bytes, as most have. Unlike split
// it keeps everything in registers, which takes about half the time. With false it has changed nothing.
func (c *Cursor) plain(p []byte) bool {
	if len(p) < skimHead {
		return false
	}

	size, body := short(p, 0)
	time, at := short(p, body+1)
	offset, at := short(p, at)
	key, keyAt := short(p, at)
	end := body + size>>1
	// The numbers are zigzag encoded: an odd one is negative, and 1 is the length of a null key.
	if (size|time|offset)&1 != 0 || (key&1 != 0 && key != 1) || end > len(p) || keyAt+key>>1+2 > end {
		return false
	}

	value, at := short(p, keyAt+key>>1)

	// Behind the value, the record must have just one byte: its number of headers, which is 0.
	if value&1 != 0 || at+value>>1+1 != end || p[end-1] != 0 {
		return false
	}

	c.Attrs = int8(p[body])
	c.OffsetDelta, c.TimeDelta = int32(offset>>1), int64(time>>1)
	c.Headers = c.Headers[:0]
	c.Key, c.Value = nil, p[at:end-1:end-1]
	c.rest = p[end:]
	if key != 1 {
		c.Key = span{keyAt, key >> 1}.cut(p)
	}
	c.read++
	return true
}

// Close gives back the memory of a decompressed batch.
func (c *Cursor) Close() {
	if c.stream != nil {
		c.stream.close()
	}
	c.rest, c.stream = nil, nil
	c.read, c.count = 0, 0
}
