package broker

import "encoding/binary"

// protocolError is the error of a frame whose size is really the first bytes of another protocol. A higher limit for
// requests would not help its client.
type protocolError struct {
	protocol, help string
	cause          error
}

func (e *protocolError) Error() string { return "the client speaks " + e.protocol }
func (e *protocolError) Unwrap() error { return e.cause }

// nameProtocol explains err, with which a frame of that size was rejected, if the client speaks HTTP or TLS.
func nameProtocol(err error, size int) error {
	first := string(binary.BigEndian.AppendUint32(nil, uint32(size)))

	switch first {
	case "GET ", "HEAD", "POST", "PUT ", "DELE", "PATC", "OPTI":
		return &protocolError{"HTTP", "this port is for Kafka clients; " +
			"the HTTP API and the console are at the address of --http, and metrics at that of --admin", err}
	}

	const tlsHandshake = "\x16\x03"
	if first[:len(tlsHandshake)] == tlsHandshake {
		return &protocolError{"TLS", "this listener has no TLS; " +
			"give the client the port of a listener with SSL or SASL_SSL, or add one (docs/security.md)", err}
	}
	return err
}
