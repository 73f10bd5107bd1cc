//go:build linux

package main

import (
	"encoding/binary"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

const (
	diskBytes    = 16 << 30 // only what is written takes memory
	requestBytes = 1 << 20
)

// From linux/fuse.h.
const (
	opForget, opGetattr, opOpen, opRead, opWrite = 2, 3, 14, 15, 16
	opInit, opInterrupt, opBatchForget           = 26, 36, 42

	asyncRead, bigWrites, asyncDirect, maxPages = 1 << 0, 1 << 5, 1 << 15, 1 << 22

	// Positions in a request. The last three are those of a read or a write.
	atOp, atID, atOffset, atSize, atData = 4, 8, 48, 56, 80

	replyHeaderBytes = 16
)

type initReply struct {
	Major, Minor, ReadAhead, Flags uint32
	Background, Congestion         uint16
	MaxWrite, TimeGranularity      uint32
	MaxPages                       uint16
	_                              [34]byte
}

type attrReply struct {
	ValidSeconds, _, Inode, Size uint64
	_                            [44]byte
	Mode, Links                  uint32
	_                            [20]byte
}

var native = binary.NativeEndian

// disk is one file in memory, served over FUSE. A single loop does all its work and sleeps in the kernel, because Go's
// timers are too coarse for a latency below a millisecond, and a thread for each request would take the broker's cores.
type disk struct {
	fuse    int
	bytes   []byte
	limited atomic.Bool // false while the file system is made or unmounted

	limits  limits
	began   time.Time
	delayed []reply // in the order of due
}

type reply struct {
	due   time.Duration // since disk.began
	frame []byte
}

// mountDisk puts a disk in the place of a file.
func mountDisk(file string, l limits) (*disk, error) {
	bytes, err := unix.Mmap(-1, 0, diskBytes, unix.PROT_READ|unix.PROT_WRITE,
		unix.MAP_PRIVATE|unix.MAP_ANON|unix.MAP_NORESERVE)
	if err != nil {
		return nil, fmt.Errorf("map its memory: %w", err)
	}
	_ = unix.Madvise(bytes, unix.MADV_HUGEPAGE) // it only saves page faults

	fuse, err := unix.Open("/dev/fuse", unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err == nil {
		err = unix.Mount("volume", file, "fuse", 0, fmt.Sprintf("fd=%d,rootmode=100600,user_id=0,group_id=0", fuse))
	}
	if err != nil {
		return nil, fmt.Errorf("mount through /dev/fuse, which needs root: %w", err)
	}
	return &disk{fuse: fuse, bytes: bytes, limits: l, began: time.Now()}, nil
}

// serve answers the kernel until the disk is unmounted.
func (d *disk) serve() error {
	request := make([]byte, 2*requestBytes)
	for {
		for len(d.delayed) > 0 && d.delayed[0].due <= time.Since(d.began) {
			d.send(d.delayed[0].frame)
			d.delayed = d.delayed[1:]
		}

		switch _, err := unix.Read(d.fuse, request); {
		case err == nil:
			d.handle(request)
		case errors.Is(err, unix.EAGAIN), errors.Is(err, unix.EINTR):
			d.wait()
		case errors.Is(err, unix.ENODEV):
			return nil
		default:
			return errors.Join(err, unix.Close(d.fuse)) // the disk's users then fail, and do not hang
		}
	}
}

// wait returns when a request has come or a reply is due, or earlier.
func (d *disk) wait() {
	longest := time.Second
	if len(d.delayed) > 0 {
		longest = max(d.delayed[0].due-time.Since(d.began), 0)
	}

	timeout := unix.NsecToTimespec(int64(longest))
	_, _ = unix.Ppoll([]unix.PollFd{{Fd: int32(d.fuse), Events: unix.POLLIN}}, &timeout, nil)
}

func (d *disk) handle(request []byte) {
	now := time.Since(d.began)
	var body any
	var moved []byte
	var errno int32

	switch native.Uint32(request[atOp:]) {
	case opForget, opBatchForget, opInterrupt:
		return
	case opInit:
		body = initReply{Major: 7, Minor: 31, Flags: asyncRead | bigWrites | asyncDirect | maxPages,
			Background: 512, Congestion: 512, MaxWrite: requestBytes, MaxPages: requestBytes / 4096}
	case opGetattr:
		body = attrReply{ValidSeconds: 1 << 20, Inode: 1, Size: diskBytes, Mode: unix.S_IFREG | 0o600, Links: 1}
	case opOpen:
		body = make([]byte, 16) // no handle and no flags
	case opRead:
		moved = d.addressed(request)
		body = moved
	case opWrite:
		moved = d.addressed(request)
		body = []uint32{uint32(copy(moved, request[atData:])), 0}
	default: // also a flush: such a volume has no cache to empty
		body, errno = []byte{}, int32(unix.ENOSYS)
	}

	frame, _ := binary.Append(make([]byte, replyHeaderBytes), native, body) // every body has a fixed layout
	native.PutUint32(frame, uint32(len(frame)))
	native.PutUint32(frame[4:], uint32(-errno))
	copy(frame[atID:replyHeaderBytes], request[atID:])

	if len(moved) > 0 && d.limited.Load() {
		d.delayed = append(d.delayed, reply{d.limits.complete(now, len(moved)), frame})
	} else {
		d.send(frame)
	}
}

// addressed returns the disk's bytes that a read or a write names.
func (d *disk) addressed(request []byte) []byte {
	rest := d.bytes[min(native.Uint64(request[atOffset:]), diskBytes):]
	return rest[:min(int(native.Uint32(request[atSize:])), len(rest))]
}

func (d *disk) send(frame []byte) {
	_, _ = unix.Write(d.fuse, frame) // it fails if the kernel has given the request up
}
