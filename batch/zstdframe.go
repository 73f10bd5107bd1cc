package batch

import (
	"bytes"
	"math/bits"

	"github.com/klauspost/compress/zstd"
)

// Parts of the zstd frame format (RFC 8878, 3.1.1).
const (
	zstdPosWindow    = 5  // of the window descriptor in a frame that has one
	zstdWindowLogMin = 10 // what the exponent in that descriptor counts from
	zstdBlockMax     = 128 << 10
	zstdBlockHeadLen = 3
	zstdChecksumLen  = 4

	zstdBlockRaw = 0
	zstdBlockRLE = 1
)

// zstdFrame is what the headers of a frame and of its blocks say about it.
type zstdFrame struct {
	size        int    // compressed
	least, most uint64 // bounds of the size of its content
	window      uint64
	single      bool // the window is the content; there is no descriptor
}

// zstdFits reports whether the headers of the frames in p rule out that they expand to more than room bytes.
func zstdFits(p []byte, room int) bool {
	for left := uint64(room); len(p) > 0; {
		f, ok := scanZstdFrame(p)
		if !ok || max(f.least, f.most) > left {
			return false
		}
		p, left = p[f.size:], left-f.most
	}
	return true
}

// fitZstdWindows prepares frames for a decoder that allocates the window a frame declares. The strongest levels
// declare 128 MiB whatever they hold, yet no match reaches further back than the content is long. It returns the
// frames, copied if a window had to shrink, and the largest window left. Frames that are sure to expand to more than
// limit bytes are ErrDecodedSize.
func fitZstdWindows(p []byte, limit uint64) (fitted []byte, window uint64, err error) {
	fitted, copied := p, false
	for at, left := 0, limit; at < len(p); {
		f, ok := scanZstdFrame(p[at:])
		switch {
		case !ok:
			return nil, 0, ErrDecode
		case f.least > left:
			return nil, 0, ErrDecodedSize
		case f.window > zstdWindowMax:
			return nil, 0, ErrDecode
		}

		// The window that is needed is the power of two that covers the content, and at least one block.
		log := bits.Len64(max(min(f.most, left), zstdBlockMax) - 1)
		need := uint64(1) << log
		if !f.single && f.window > max(need, zstdWindowKeep) {
			if !copied {
				fitted, copied = bytes.Clone(p), true
			}
			fitted[at+zstdPosWindow] = byte(log-zstdWindowLogMin) << 3 // the exponent is in the upper five bits
			f.window = need
		}

		window = max(window, f.window)
		at += f.size
		left -= f.least
	}
	return fitted, window, nil
}

// scanZstdFrame measures the frame at the start of p without decompressing it; false: it is cut short or no frame.
func scanZstdFrame(p []byte) (f zstdFrame, ok bool) {
	var h zstd.Header
	if h.Decode(p) != nil {
		return f, false
	}

	f = zstdFrame{size: h.HeaderSize + int(h.SkippableSize), window: h.WindowSize, single: h.SingleSegment}
	for last := h.Skippable; !last; {
		if len(p)-f.size < zstdBlockHeadLen {
			return f, false
		}

		// From its lowest bit up, a block's header has one bit for "last block", two for the type, and the size.
		head := int(p[f.size]) | int(p[f.size+1])<<8 | int(p[f.size+2])<<16
		stored := head >> 3
		least, most := stored, stored
		switch head >> 1 & 3 {
		case zstdBlockRaw:
		case zstdBlockRLE:
			stored = 1 // the size says how often this byte is repeated
		default: // compressed, so the size says nothing about the content
			least, most = 0, zstdBlockMax
		}

		f.size += zstdBlockHeadLen + stored
		f.least += uint64(least)
		f.most += uint64(most)
		last = head&1 != 0
	}

	if h.HasCheckSum {
		f.size += zstdChecksumLen
	}
	if h.HasFCS {
		f.least, f.most = max(f.least, h.FrameContentSize), min(f.most, h.FrameContentSize)
	}
	if f.single {
		f.window = h.FrameContentSize
	}
	return f, f.size <= len(p)
}
