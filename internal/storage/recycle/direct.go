package recycle

import (
	"errors"

	"sekali/internal/vfs"
)

// zeroBlock is never written to.
var zeroBlock = vfs.Aligned(blockLen)

// AppendDirect appends the bytes [from, to) past the page cache. blocks are the whole blocks that these lie in: the
// first repeats what the file has below from, and the last ends in zeros. Errors: those of vfs.WriteDirect.
func (f *File) AppendDirect(blocks [][]byte, from, to int64) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	first := from &^ (blockLen - 1)
	if f.stage == ordinary {
		return errors.ErrUnsupported // its user does not expect zeros behind the end
	}

	// The trailer's sum covers only the new bytes, so these are cut out of the blocks.
	defer func() { clear(f.pieces) }()
	f.pieces = f.pieces[:0]
	pos := first
	for _, b := range blocks {
		size := int64(len(b))
		f.pieces = append(f.pieces, b[min(max(from-pos, 0), size):min(max(to-pos, 0), size)])
		pos += size
	}

	return f.append(f.pieces, from, func() error {
		if pos < padded(to) { // the last block has room for fewer than zerosMin zeros
			blocks = append(blocks, zeroBlock)
		}
		return vfs.WriteDirect(f.File, blocks, first)
	})
}
