// Package proc fits the daemon to the process it runs in: garbage collector pacing, the limits of memory, open files
// and mappings, and a log writer that never blocks. It changes process-wide state, so only a program's main package
// should call it; a library must leave its host process alone.
package proc
