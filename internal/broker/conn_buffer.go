package broker

import "bufio"

// widen lets the next request of a size that has just been read cost one read. The old reader stays below the new one:
// it may hold the beginning of that request, and passes large reads on without a copy. Reader only.
func (c *conn) widen(size int) {
	size += 4 // the length that precedes a request
	if size > c.br.Size() && size <= wideReadBuffer && c.ident.Load() != nil {
		c.br = bufio.NewReaderSize(c.br, wideReadBuffer)
	}
}
