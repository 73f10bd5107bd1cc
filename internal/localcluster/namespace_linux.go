package localcluster

import (
	"fmt"
	"net"
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

const threadNamespace = "/proc/thread-self/ns/net"

// namespace is a network namespace without a name, so that it cannot outlive this process and its children.
type namespace struct {
	file *os.File
	path string // by which other programs open it
}

func newNamespace() (*namespace, error) {
	file, err := onBorrowedThread(func() error { return unix.Unshare(unix.CLONE_NEWNET) },
		func() (*os.File, error) { return os.Open(threadNamespace) })
	if err != nil {
		return nil, err
	}
	return &namespace{file, fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), file.Fd())}, nil
}

func (s *namespace) dial(addr string) (net.Conn, error) {
	return onBorrowedThread(func() error { return enter(s.file) },
		func() (net.Conn, error) { return net.Dial("tcp", addr) })
}

func (s *namespace) close() { _ = s.file.Close() }

func enter(space *os.File) error { return unix.Setns(int(space.Fd()), unix.CLONE_NEWNET) }

// onBorrowedThread moves this thread to another namespace, calls do, and moves it back. Ending the thread instead would
// kill every Process that it has launched.
func onBorrowedThread[T any](move func() error, do func() (T, error)) (none T, _ error) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()

	home, err := os.Open(threadNamespace)
	if err != nil {
		return none, err
	}
	defer func() { _ = home.Close() }()

	if err := move(); err != nil {
		return none, err
	}
	result, err := do()
	if err := enter(home); err != nil {
		panic(fmt.Sprint("a thread cannot return to its network namespace: ", err))
	}
	return result, err
}
