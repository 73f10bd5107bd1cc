package broker

import "time"

const (
	// readBuffer is the buffered reader of one connection: small requests that arrive together cost one read.
	readBuffer = 16 << 10
	// wideReadBuffer is for a connection whose requests need it, as one with a full batch of Java's default size does.
	wideReadBuffer = 32 << 10

	// strangersShare is the part of the in-flight budget that frames before a login get besides. Those of up to
	// loginBytes, which is all that a login takes, are not charged: a connection has one at a time.
	strangersShare = 16
	loginBytes     = 1 << 10

	// creditMax is how many bytes of a frame count as sent of the next one.
	creditMax = 1 << 20

	// readAheadMax is what a connection may hold of requests that wait for their turn; beyond it nothing is read.
	readAheadMax = 256 << 10

	// pipelinedPartsMax is how many partitions the unanswered Produce requests of a connection may have for another one to
	// be read.
	pipelinedPartsMax = 1024

	// answerLeast is what an answer of those that are bounded together is charged at least, in bytes.
	answerLeast = 4 << 10

	// sendBytesMax ends the gathering of ready answers for one write.
	sendBytesMax = 1 << 20

	// sendFramesMax likewise.
	sendFramesMax = 64
)

const (
	// sweepEvery is how often connections are looked over for idleness and stalls.
	sweepEvery = time.Second

	// frameGrace and rateMin bound how long a piece of a frame may take to arrive, and one write to leave beyond its
	// timeout. A transfer that still moves may take longer: see conn.sweep.
	frameGrace = 30 * time.Second
	rateMin    = 64 << 10 // bytes a second

	// overGrace and overRate bound the one frame that is beyond the in-flight budget, and how long an answer may take to
	// leave while others wait for the memory it holds.
	overGrace = 10 * time.Second
	overRate  = 1 << 20 // bytes a second

	// handshakeMax bounds a TLS handshake, farewellMax the last record of a TLS connection; tlsLookEvery is how often the
	// files of TLS are looked at again.
	handshakeMax = 10 * time.Second
	farewellMax  = time.Second
	tlsLookEvery = 5 * time.Second

	// drainMax is how long a stop waits for connections to take their answers.
	drainMax = 5 * time.Second

	// acceptPause follows a failed accept (no descriptors left); it doubles up to acceptPauseMax.
	acceptPause    = 5 * time.Millisecond
	acceptPauseMax = time.Second
)

const (
	// parkedPartsMax is the number of partitions that all parked fetches wait for together, some hundred bytes each; a
	// Fetch beyond it is answered at once with what is there.
	parkedPartsMax = 1 << 18

	// fetchPartsKeep bounds what a pooled Fetch keeps for the next one.
	fetchPartsKeep = 256
)

const (
	// copyStallMax is how long whoever takes a copy of the data directory may read nothing.
	copyStallMax = time.Minute

	// copyHeaderTimeout and copyIdleTimeout bound how long a connection for a copy may send a header, and idle.
	copyHeaderTimeout = 5 * time.Second
	copyIdleTimeout   = time.Minute
)
