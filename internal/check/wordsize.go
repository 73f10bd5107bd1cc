//go:build 386 || arm || mips || mipsle

package check

// Segments are mapped whole, and file offsets pass through system calls as one word. The storage packages import this
// one, so the compiler stops here first and prints the sentence.
const _ int = "sekali needs a 64-bit system: build with GOARCH=amd64 or arm64"
