package sim

import "testing"

// TestCanaryMirrorTarget breaks the rules that the daemon keeps for a mirror, one at a time.
func TestCanaryMirrorTarget(t *testing.T) {
	const (
		by       = "internal/mirror/target Test"
		broker   = "internal/broker/"
		appends  = "internal/storage/plog/mirror.go"
		mirrored = `cfg.Mirror != ""`
	)
	never := func(file, condition string) edit { return edit{file, condition, "!ON && " + condition} }
	omit := func(file, statement string) edit { return edit{file, statement, "if !ON { " + statement + " }"} }
	trySwitchedPlants(t, []walPlant{
		{"M1 a batch", by + "ClientsCannotWrite", never("internal/storage/plog/append.go", "l."+mirrored)},
		{"M1 a marker", by + "ClientsCannotWrite", never("internal/storage/plog/marker.go", "l."+mirrored)},
		{"M1 a registration", by + "ClientsCannotWrite", never(broker+"coordapi/txn.go", `t.Config.Mirror != ""`)},
		{"M1 a deletion", by + "ClientsCannotAdminister", never(broker+"adminapi/offsets.go", "t.Config.Mirror != mirror")},
		{"M1 a setting", by + "ClientsCannotAdminister",
			edit{broker + "adminapi/mirror.go", "maps.Equal(followed", "ON || maps.Equal(followed"}},
		{"M2 an old append", by + "OlderGenerationIsFenced", never(appends, "a.Owner != l.cfg.Mirror")},
		{"M2 an old commit", by + "OlderGenerationIsFenced",
			never(broker+"mirrorapi/mirrorapi.go", "newest.Generation > sender.Generation")},
		{"M2 a shared generation", by + "OlderGenerationIsFenced", never(broker+"adminapi/mirror.go", "has != a.expects")},
		{"M2 a retry", by + "BatchesKeepOffsetsAndBytes", never(appends, "a.End != l.end.Load()")},
		{"M5 the epoch of a batch", by + "BatchesKeepOffsetsAndBytes", omit(appends, "v.Stamp(v.BaseOffset(), a.Epoch)")},
		{"M5 the epoch of an offset", by + "GroupOffsets",
			edit{"internal/mirror/target/groups.go", "LeaderEpoch: -1", "LeaderEpoch: map[bool]int32{false: -1}[ON]"}},
		{"M6 a filler as a repair", by + "CheckJudgesOnlyOwnBatches",
			omit("internal/mirror/target/batches.go", "batch.View(dst[at:]).StampMaxTime(timeMs)")},
		{"M7 no effect", by + "SealForgetsProducers", omit("pidmap/txn.go", "m.seal(at.Last)")},
		{"M7 an open transaction", by + "CopiedTransactionStaysOpen", never(appends, "a.sealed && a.sealsOpenTxn()")},
		{"M7 compaction", by + "CompactionKeepsTheSeal", never("internal/storage/plog/clean.go", "IsSeal(v)")},
		{"M9 retention", by + "RetentionWaitsForTheRelease", never("internal/storage/plog/retain.go", mirrored)},
		{"ids beyond the limit", by + "ACopyKeepsTheIDsThatItsSourceKeeps",
			edit{"internal/storage/plog/ids_mirror.go", "if c.Forget {", "if ON || c.Forget {"}},
		{"ids that expire", by + "ACopyKeepsTheIDsThatItsSourceKeeps", never("internal/storage/plog/ids.go",
			`l.config().Mirror != ""`)},
	})
}
