package vfs

import "io"

// smallIOMax bounds what one call copies, as it cannot be interrupted. More takes the way of package net.
const smallIOMax = 32 << 10

// SmallIO returns a connection whose small reads and writes keep their Go processor, or c itself where that is not
// possible. Package net tells the scheduler of every system call, although those on its sockets never block. A write
// that wakes a client on the same core is often preempted by it, and the runtime then hands the processor to another
// thread.
//
// Deadlines, Close and errors work as on c. One Read and one Write may run at a time. What is written must not lie in a
// mapped file: a page fault would hold the processor.
func SmallIO(c io.ReadWriter) io.ReadWriter { return smallIO(c) }
