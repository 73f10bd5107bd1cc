package testkit

import (
	"bytes"

	"sekali/batch"
)

// Written returns b, the content of a .log file, without the zeros that may have been written ahead behind its last
// batch. What is no whole batch and no zeros stays.
func Written(b []byte) []byte {
	for rest := b; ; {
		_, next, err := batch.Next(rest)
		if err != nil {
			if len(bytes.Trim(rest, "\x00")) > 0 {
				return b
			}
			return b[:len(b)-len(rest)]
		}
		rest = next
	}
}
