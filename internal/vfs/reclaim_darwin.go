package vfs

import "os"

// reclaimer leaves it to the system when the blocks of a removed file are freed.
type reclaimer struct{}

func (*reclaimer) remove(name string) error { return os.Remove(name) }

func (*reclaimer) finish() {}
