package plog

// The life of a message id
//
// A log with a window (docs/message-ids.md) has a dedup: a table of the newest ids in memory, and runs of the older
// ones on disk. Both follow from the log's batches and markers, and the log keeps a record while its id is remembered.
// So every id file is a cache, and a crash costs some reading but no id.
//
// There are four locks, which are taken in this order:
//
//	Log.chore      housekeeping: expiry, checkpoints, and the removal of files
//	idSlot.loader  the one load or rebuild of a table
//	dedup.mu       the id lock: the table and the set of runs; under the scope topic, all partitions share one
//	Log.mu         the end of the log, and which dedup is the log's
//
// Take the id "p7", which arrives at 09:00 under a window of an hour.
//
//  1. Search (ids_search.go), with no lock, since it may wait for the disk. No run's filter has p7. The writer then
//     takes the id lock. If ids have moved into a new run meanwhile, it gives the lock back and searches that run too.
//
//  2. Append (ids_judge.go, ids_append.go), under the id lock. The table lacks p7 too, so the batch is written under
//     Log.mu, with p7 at offset 700. The table gets p7 after the bytes are written (I5) and before the id lock is free,
//     so no second writer can take it for new. In a transaction p7 is pending until the marker settles or frees it.
//     A follower enters it from the replicated batch, and judges nothing (ids_follow.go).
//     A crash: the start replays the log behind the id files (ids_load.go). It knows p7 if and only if offset 700 has
//     survived, and dates it anew, which only keeps it longer.
//
//  3. Checkpoint (ids_files.go), under Log.chore. A snapshot as of offset 900 is taken under the id lock. It is written
//     as the newest file once 900 is durable and committed, so no file has an id that an election could take back.
//     A crash: the file appears by a rename. Before that the former one counts, with a longer replay.
//
//  4. Move (ids_runs.go), within a later checkpoint. The settled ids are copied in short holds of the id lock, and
//     written and flushed as run 5 without it. One hold adds the run to the set, and only then does p7 leave the table.
//     A mark stays in memory, with the dates and offsets of p7 and its neighbours. The next newest file lists run 5.
//     A crash: an unlisted run is removed, and the former files with the log still have p7.
//
//  5. A repeat at 09:20. Step 1 finds p7 in run 5, and checks the batch at offset 700 (ids_originals.go), since the
//     repeat may be the last good copy. Step 2 gives back both locks to rewrite the batch without p7, judges it again,
//     and appends what is left, if only a header.
//     A crash: that header lies behind offset 700, so it is not acknowledged before the original is as safe. An
//     original in another partition counts only once it is committed there.
//
//  6. Merge (ids_merge.go), in a goroutine that pins runs and holds no lock while it writes. Runs 5 to 8 become run 9,
//     which takes their place in one hold of the id lock. A search under way keeps its pinned runs, with the same ids.
//     A crash: runs 5 to 8 are removed only after a newest file that lists run 9 is durable, so either set is whole.
//
//  7. Expiry (ids.go), under Log.chore and the id lock. After 10:00 the mark is dropped, and the floor rises above 700.
//     Run 9 still has p7, but a hit below the floor is ignored, and retention may now delete the record. A follower
//     waits for its leader's floor, and a mirror's copy for its source's (ids_mirror.go). The run goes with its last
//     mark, and its file after the next checkpoint.
//     A crash: the files may bring the mark back, and it expires again once senders have had time to retry.
//
// If a run is damaged or ids may be missing, the loader builds a second dedup from the log, beside the writers
// (ids_cover.go). It reads the last batches under the id lock, and replaces the first under Log.mu. Until then a batch
// that the first cannot judge is told to retry. A crash leaves the former files, and the rebuild begins again when the
// damage or the shorter window is found in them.
