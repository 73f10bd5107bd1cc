package broker

import (
	"bytes"
	"fmt"
	"strings"

	"sekali/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Why the requests of a whole feature of Kafka are rejected, and what to use in its place.
const (
	noShareGroups      = "share groups (KIP-932) are not supported: use a consumer group"
	noStreamsGroups    = "streams groups (KIP-1071) are not supported: set group.protocol=classic"
	noDelegationTokens = "delegation tokens (KIP-48) are not supported: use SCRAM users or client certificates"
	noUnregister       = "a node is not unregistered by a request: use sekali cluster remove"
)

// coordinatorShare is the key type of FindCoordinator for the state of a share group.
const coordinatorShare = 2

// unsupportedKeys are the requests of those features.
var unsupportedKeys = map[int16]string{
	38: noDelegationTokens, 39: noDelegationTokens, 40: noDelegationTokens, 41: noDelegationTokens,
	64: noUnregister,
	76: noShareGroups, 77: noShareGroups, 78: noShareGroups, 79: noShareGroups,
	83: noShareGroups, 84: noShareGroups, 85: noShareGroups, 86: noShareGroups, 87: noShareGroups,
	88: noStreamsGroups, 89: noStreamsGroups, 93: noStreamsGroups,
	90: noShareGroups, 91: noShareGroups, 92: noShareGroups,
}

// unsupportedFeatures are their names in UpdateFeatures.
var unsupportedFeatures = map[string]string{
	"share.version": noShareGroups, "streams.version": noStreamsGroups,
	"kraft.version":                    "the metadata is not kept by KRaft",
	"eligible.leader.replicas.version": "eligible leaders need no feature",
}

// unservedError is a wire.ErrVersion with the header of the request.
type unservedError struct{ hdr wire.Header }

func (e *unservedError) Unwrap() error { return wire.ErrVersion }

func (e *unservedError) Error() string { return wire.ErrVersion.Error() + ": " + e.reason() }

func (e *unservedError) reason() string {
	if why, ok := unsupportedKeys[e.hdr.Key]; ok {
		return why
	}
	r, ok := wire.Advertised(e.hdr.Key)
	if !ok {
		return "no version of this request is supported"
	}
	for !wire.Served(r.Key, r.Min) { // Produce advertises versions that it does not serve
		r.Min++
	}
	if e.hdr.Version < r.Min {
		return fmt.Sprintf("versions %d to %d are supported: upgrade the client", r.Min, r.Max)
	}
	return fmt.Sprintf("versions %d to %d are supported: let the client negotiate the version", r.Min, r.Max)
}

// logAttrs identify the request and its sender.
func (e *unservedError) logAttrs() []any {
	h := e.hdr
	return []any{"client", clip(h.ClientID), "key", h.Key, "request", kmsg.NameForKey(h.Key), "version", h.Version}
}

// rejectCoordinatorType logs a FindCoordinator for a key type that has no coordinator here and returns the message.
func (s *Server) rejectCoordinatorType(r *request, keyType int8) *string {
	why := "no coordinator of this key type"
	if keyType == coordinatorShare {
		why = noShareGroups
	}
	s.complaints.warn("FindCoordinator rejected", "remote", r.conn.remote, "client", clip(r.hdr.ClientID),
		"key_type", keyType, "err", why)
	return &why
}

// loginFault is the reason to give for a rejected SASL message. It says nothing about the user or the password.
func loginFault(mechanism string, message []byte) string {
	if strings.HasPrefix(mechanism, "SCRAM-") && bytes.Contains(message, []byte(",tokenauth=true")) {
		return noDelegationTokens
	}
	return "invalid credentials"
}
