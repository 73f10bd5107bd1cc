// Package recycle lets a busy log write its next segment into the file of one that retention has deleted.
//
// Flushing a file that grows makes the file system record its length and its new blocks, and deleting one makes it
// free them again. A recycled file needs neither. The price is that old, valid batches lie behind its end, and that no
// scan can tell them from new ones: after a power cut, a sector with a new base offset may stand before the rest of an
// old batch, whose checksum does not cover that offset.
//
// So a recycled file records its own length, in a trailer (trailer.go), and is an ordinary file to whoever appends to
// it and flushes it (file.go). It is cut to that length when its segment is sealed, or by Settle after a crash, before
// anything else reads it. Programs that must not change a directory read it through View. Nothing outside this package
// ever sees the old bytes (I20).
//
// Spares holds a log's files between their deletion and their next use. The bytes are in docs/format/recycled.md.
package recycle
