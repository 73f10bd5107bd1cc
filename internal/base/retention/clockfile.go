package retention

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"

	"sekali/internal/clock"
)

// ClockFile, at the top of a data directory, holds the history of the clock (docs/format/sekali-clock.md).
const ClockFile = "sekali.clock"

// ErrClockFile means that a ClockFile is damaged.
var ErrClockFile = errors.New("its checksum or its content is wrong")

// stored is the content of a ClockFile. Times are milliseconds.
type stored struct {
	clock.History
	Settled int64  `json:"settled"` // the offset of the own line that last held for an hour
	Boot    string `json:"boot,omitempty"`
	Uptime  int64  `json:"uptime,omitempty"`
}

func checksumLine(b []byte) []byte {
	return fmt.Appendf(nil, "\n%08x\n", crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli)))
}

func (s stored) encode() []byte {
	b, _ := json.Marshal(s) // it has only numbers and a string
	return append(b, checksumLine(b)...)
}

func decodeClock(b []byte) (s stored, err error) {
	text, _, _ := bytes.Cut(b, []byte("\n"))
	if !bytes.Equal(b[len(text):], checksumLine(text)) || json.Unmarshal(text, &s) != nil || len(s.Lines) == 0 {
		return stored{}, ErrClockFile
	}

	numbers := []int64{s.Passed, s.Settled, s.Uptime, s.Files}
	for _, l := range s.Lines {
		numbers = append(numbers, l.Offset, l.From, l.To, l.Seen, l.By)
	}
	for _, start := range s.Starts {
		numbers = append(numbers, start.At, start.Ran)
	}
	for _, w := range s.Witnesses {
		numbers = append(numbers, w.Seen, w.Offset, w.At)
	}

	for _, n := range numbers {
		if n < clock.Always || n > -clock.Always {
			return stored{}, ErrClockFile
		}
	}
	return s, nil
}

// CheckClockFile returns ErrClockFile unless a start can use b.
func CheckClockFile(b []byte) error {
	_, err := decodeClock(b)
	return err
}
