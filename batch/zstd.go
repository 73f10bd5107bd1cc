package batch

import (
	"bytes"
	"errors"
	"io"

	"github.com/klauspost/compress/zstd"

	"sekali/internal/clock"
)

// zstdSource reads one or several zstd frames. What is sure to fit the caller's buffer is decoded in one call, without
// the memory of a window; the rest as a stream, whose window is no larger than what may come out.
type zstdSource struct {
	s       *stream
	p       []byte
	whole   *zstd.Decoder // made when needed
	streams bool
	window  uint64 // the largest that the stream needs
	in      bytes.Reader
}

func (z *zstdSource) reset(p []byte) error {
	z.p, z.streams, z.window = p, false, 0
	return nil
}

func (z *zstdSource) read(d []byte) (int, error) {
	if !z.streams {
		// The headers decide, not an attempt: the decoder cannot go on where it ran out of room.
		if zstdFits(z.p, len(d)) {
			return z.decodeAll(d)
		}
		if err := z.stream(); err != nil {
			return 0, err
		}
	}
	n, err := z.s.large().zstd.Read(d)
	if err != nil && !errors.Is(err, io.EOF) {
		err = ErrDecode
	}
	return n, err
}

func (z *zstdSource) decodeAll(d []byte) (n int, err error) {
	if z.whole == nil {
		z.s.inBubble = clock.InBubble()
		z.whole, err = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecodeAllCapLimit(true),
			zstd.WithDecoderMaxWindow(zstdWindowMax))
		if err != nil {
			return 0, err
		}
	}

	out, err := z.whole.DecodeAll(z.p, d[:0:len(d)])
	if err != nil || len(out) > len(d) {
		return 0, ErrDecode
	}
	return copy(d, out), io.EOF // out is d
}

func (z *zstdSource) stream() error {
	p, window, err := fitZstdWindows(z.p, uint64(z.s.left))
	if err != nil {
		return err
	}
	z.streams, z.window = true, window
	z.in.Reset(p)
	l := z.s.large()
	if l.zstd != nil {
		return l.zstd.Reset(&z.in)
	}
	z.s.inBubble = clock.InBubble()
	l.zstd, err = zstd.NewReader(&z.in, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(zstdWindowMax))
	return err
}

func (z *zstdSource) release() {
	z.p = nil
	z.in.Reset(nil)
	l := z.s.over
	switch {
	case l == nil || l.zstd == nil:
	case z.window > zstdWindowKeep:
		l.zstd.Close()
		l.zstd = nil
	default:
		_ = l.zstd.Reset(nil) // cannot fail: the decoder is not closed
	}
}
