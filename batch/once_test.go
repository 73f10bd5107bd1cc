package batch

import (
	"bytes"
	"testing"

	"github.com/pierrec/lz4/v4"
)

// Each form of zstd takes one of the two decoders, never both, and only a large batch takes the memory for large ones.
func TestZstdIsDecodedOnce(t *testing.T) {
	for _, form := range accepted() {
		if form.codec != Zstd {
			continue
		}
		for size, large := range map[int]bool{100 << 10: false, 400 << 10: true} {
			plain := sized(None, 100, text(size))
			v := repack(plain, Zstd, form.pack(t, plain[HeaderLen:]))
			s := newStream(Zstd)
			s.raw, s.left = v[HeaderLen:], DecodedMax

			_, err := v.walkFrom(s, &client)
			inOneCall, asStream := s.src.(*zstdSource).whole != nil, s.over != nil
			s.close()

			if err != nil || inOneCall == large || asStream != large {
				t.Errorf("%s, %d bytes: in one call %v, as a stream %v: %v", form.name, size, inOneCall, asStream, err)
			}
		}
	}
}

// A block that does not fit is not begun in the caller's buffer.
func TestLZ4IsDecodedOnce(t *testing.T) {
	for name, x := range map[string]struct {
		block      lz4.BlockSize
		size, room int
	}{
		"the end of a window":  {lz4.Block64Kb, 64 << 10, 60 << 10},
		"larger than a window": {lz4.Block4Mb, 1000 << 10, windowLen},
	} {
		s := newStream(LZ4)
		z := s.src.(*lz4Source)
		if err := z.reset(framed(lz4.BlockSizeOption(x.block))(t, text(x.size))); err != nil {
			t.Fatal(err)
		}
		data, plain, err := z.next()
		if err != nil {
			t.Fatal(err)
		}

		d := make([]byte, x.room)
		out, err := z.decode(d, data, plain)
		if err != nil || !bytes.Equal(out, text(x.size)) {
			t.Errorf("%s: %d bytes: %v", name, len(out), err)
		}
		if !bytes.Equal(d, make([]byte, x.room)) {
			t.Errorf("%s: the block was begun where it does not fit", name)
		}
		s.close()
	}
}
