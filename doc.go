// Package sekali stores and reads records exactly once, in a data directory that this process opens or in a daemon or
// cluster that it connects to. Both work alike, and Kafka clients can read and write the same topics.
//
// Three things keep a repeat from taking effect twice:
//
//   - A [Record] with an ID is stored once within its topic's window, however often it is appended.
//   - [DB.AppendAt] stores only if nothing was appended since the caller read.
//   - [Writer.Transact] commits records and a reader's progress together, and with [DB.Recover] together with a
//     database transaction. [DB.Process] runs such transactions over a whole topic.
//
// Calls wait out leader changes and lost connections until their context ends, so give each a deadline. An error that
// the context caused matches its Err. Unless an error matches [ErrUnknownOutcome] or [ErrInDoubt], what failed was not
// stored by that call. An earlier call may have stored it, so keep the same ids for every repeat.
//
// The package changes nothing global: it installs no signal handler, adds no route to the default mux of net/http and
// changes no setting of the process. But if the node of [Open] finds one of its invariants broken, it ends the process
// rather than acknowledge from memory that it cannot trust; the next Open recovers, as after any crash.
package sekali
