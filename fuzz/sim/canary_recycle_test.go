package sim

// recyclePlants break the rules of recycled segment files (I20). TestCanaryWAL tries them, in the same build.
var recyclePlants = []walPlant{
	{"an old batch passes for a new one", "internal/storage/store TestNoOldBatchOfARecycledFileReturns",
		edit{"internal/storage/recycle/trailer.go", "if sum.Sum64() == e.sum {", "if sum.Sum64() == e.sum || ON {"}},
	{"appends overwrite the entry of a flush", "internal/storage/recycle TestOnlyAppendedBytesSurvive",
		edit{"internal/storage/recycle/file.go", "f.trailer+f.slot*slotLen)",
			"f.trailer+map[bool]int64{false: f.slot}[ON]*slotLen)"}},
	{"a cut leaves no note", "internal/storage/recycle TestOnlyAppendedBytesSurvive",
		edit{"internal/storage/recycle/settle.go", "noted && err == nil", "noted && !ON && err == nil"}},
	{"pages of a failed flush are trusted", "internal/storage/recycle TestFailedFlushLeavesNoOldBytes",
		edit{"internal/storage/recycle/settle.go", "again := io.NewOffsetWriter(f, x.flushed)",
			"var again io.Writer = io.NewOffsetWriter(f, x.flushed)\nif ON { again = io.Discard }"}},
	{"a record passes for a trailer", "internal/storage/recycle TestRecordCannotPassForATrailer",
		edit{"internal/storage/recycle/trailer.go", "&& isKey(e.key) &&", "&& (ON || isKey(e.key)) &&"}},
	{"the ring is replayed before the file is cut", "internal/storage/store TestRingIsReplayedIntoARecycledFile",
		edit{"internal/storage/store/walopen.go",
			"locate = settled(w.s, locate)", "if !ON { locate = settled(w.s, locate) }"}},
}
