// Package tierread reads tiered partitions from the bucket, through a cache in memory.
//
// A Fetch that misses the cache parks, and its download goes on without it. ristretto drops most values that nobody has
// read yet, so it gets only an eighth of the cache, for what is read again. Nine sixteenths hold chunks from their
// download until they are read, and downloads take turns when that is full. A sixteenth is for manifests and indexes.
// It is exceeded only by those used in the last ten seconds, without which their readers could not go on. A quarter is
// left for garbage.
//
// Partition.readAhead (partition.go) requests the chunks that follow a read, and Reader.depth decides how many.
package tierread
