// Package front is the client of the Kafka protocol behind the Go API and HTTP. It reaches its own node in memory, so
// validation, access control, durability and routing exist once, in the broker. What Kafka's requests cannot say
// travels in the tagged fields of package fronttag. Topics are never created on first use.
//
// A Client has what all calls share, and a Caller is a Client with an identity. The files hold these parts:
//
//	conn, remote, throttle     connections, each with one request at a time; logins; quotas
//	route                      the cached leaders and coordinators
//	append, divide, produce    an append: its batches, their producer, their requests
//	outcome                    the results of a batch, for each of its calls
//	openbatch                  a batch that calls encode their records into
//	lane, appender, bundle     appends that share such a batch, or do not wait for it
//	direct                     the own node's logs, for what succeeds without a request
//	read, lend, feed           reads of one partition, and of a whole topic
//	writer, tx, claim, taken   transactions, and the offsets that they move
//	running, heldback          the transactions that are under way; calls that wait for an open one
//	queue*, receipt            taking, acknowledging and claiming the records of a queue
//	topics, groups, manage     administration
//
// A call checks its arguments, finds its node, borrows a connection, sends, and turns the response into an Error. It
// repeats what is retriable, with a fresh route, until its context ends. A write remembers whether any attempt may have
// been applied: if so it fails with ErrUnknownOutcome, since the other kinds say that the call has stored nothing.
//
// Calls run on their caller's goroutine, and wait for those that they start for several leaders. Four kinds outlive a
// call: the senders of a lane and of an Appender, the fetches of a Feed, and the requests with which takes wait.
// Client.mu guards only the caches, and is never held during a request. Writer.turn is held for a whole transaction,
// and within it transaction.mu for each step. A producer needs no lock, because it is lent to one call at a time.
//
// The main callers are package sekali with its loops worker and jobs, web/api, queueadmin, deadletter and the command
// line. The subpackage search, which finds records, is a client of its own. Most tests need a broker, and so are with
// the callers:
//
//	go test . ./sekalitest ./internal/front
package front
