package replica

import "sync"

// chunkBuffer holds one piece of an image. Buffers are reused, since the garbage of a long transfer would make the
// collector run beside every request.
type chunkBuffer [seedChunk]byte

var chunkBuffers = sync.Pool{New: func() any { return new(chunkBuffer) }}

func newChunkBuffer() *chunkBuffer { return chunkBuffers.Get().(*chunkBuffer) }

// release gives back b, which may be nil.
func (b *chunkBuffer) release() {
	if b != nil {
		chunkBuffers.Put(b)
	}
}
