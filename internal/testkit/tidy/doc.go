// Package tidy keeps the rules of the codebase as tests: which package may import which, how long files, functions and
// lines may grow, what must be commented, and which package may use the file system and the clock. It has no code of
// its own; `go test ./internal/testkit/tidy` reads the sources of the module and names every breach with its place.
package tidy
