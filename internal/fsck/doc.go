// Package fsck checks, repairs and dumps the data directory of a stopped daemon. It replays producers and indexes with
// its own code, so that it is an independent check of the storage packages. The caller holds the directory's lock.
//
// Only cmd/sekali calls it. Check changes nothing, and plans the repairs while it takes these steps:
//
//  1. It reads the directory's own files, such as the metadata and the offset checkpoints.
//  2. It reads the write-ahead log and the lengths of recycled files, to see the segments as the next start would.
//  3. It reads each partition's batches, and compares the indexes, epochs and snapshots with them.
//  4. It compares transactions across partitions, and works out what the bucket can restore.
//
// Step 3 runs on up to four goroutines. They need no lock, because each partition has its own partCheck and the fields
// of the checker are settled by then.
//
// Repair describes the plans, asks for confirmation, applies them in turn, and checks again. A repair of the
// directory's own files comes first and alone, since it can change what the partitions are checked against. On a
// cluster node it can mark a copy to be replaced instead. The type repair explains the order that makes a crash in
// between safe. Dump prints one file.
//
// `make damage` harms every region of every kind of file, and this is quicker:
//
//	go test ./internal/fsck
package fsck
