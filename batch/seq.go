package batch

// SeqAdd returns the number delta steps after seq. Both are taken modulo 2^31, so a negative delta steps back.
func SeqAdd(seq, delta int32) int32 { return int32((uint32(seq) + uint32(delta)) & seqMask) }
