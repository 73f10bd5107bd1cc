package main

import (
	"fmt"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

// What a load is taken to do in a second at most: bytes, those of the Java client, transactions, records.
const (
	writeMost   = 800 << 20
	javaMost    = 300 << 20
	txnMost     = 5000
	recordsMost = 2_000_000
)

// bytes is about what a load will write; one faster than the guess writes more.
func (l load) bytes() int {
	perSecond := min(writeMost, recordsMost*l.size)
	switch {
	case l.keep:
		return 0 // it is not measured
	case l.records > 0:
		return l.records * l.size * 5 / 4
	case l.rate > 0:
		perSecond = int(l.rate) * l.size * 5 / 4
	case l.each > 0:
		perSecond = min(perSecond, txnMost*l.each*l.size)
	}
	return int(l.duration.Seconds() * float64(perSecond))
}

// touch uses so many bytes of memory, up to a fifth of what is free, and frees them. A virtual machine may have handed
// its free memory back to the host, and whoever uses it first pays several times the price of a write to get it back
// (bench/profile/pages.sh). Without this a broker's figure would depend on what the one before it had just freed.
func touch(bytes int) error {
	fs, err := procfs.NewDefaultFS()
	if err != nil {
		return err
	}
	memory, err := fs.Meminfo()
	if err != nil {
		return err
	}
	if bytes = min(bytes, int(*memory.MemFreeBytes/5)); bytes <= 0 {
		return nil
	}
	b, err := unix.Mmap(-1, 0, bytes, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANON)
	if err != nil {
		return fmt.Errorf("touch %d bytes: %w", bytes, err)
	}
	_ = unix.Madvise(b, unix.MADV_HUGEPAGE) // only makes it quicker
	for i := 0; i < len(b); i += unix.Getpagesize() {
		b[i] = 1
	}
	return unix.Munmap(b)
}
