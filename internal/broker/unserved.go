package broker

import (
	"bytes"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/broker/api"
	"sekali/internal/wire"
)

// unsupportedKeys are the requests of Kafka's features that sekali lacks, each with the reason to give.
var unsupportedKeys = map[int16]string{
	38: api.NoDelegationTokens, 39: api.NoDelegationTokens, 40: api.NoDelegationTokens, 41: api.NoDelegationTokens,
	64: api.NoUnregister,
	83: api.NoShareState, 84: api.NoShareState, 85: api.NoShareState, 86: api.NoShareState, 87: api.NoShareState,
	88: api.NoStreamsGroups, 89: api.NoStreamsGroups, 93: api.NoStreamsGroups,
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
	return []any{"client", api.Clip(h.ClientID), "key", h.Key, "request", kmsg.NameForKey(h.Key), "version", h.Version}
}

// loginFault is the reason to give for a rejected SASL message. It says nothing about the user or the password.
func loginFault(mechanism string, message []byte) string {
	if strings.HasPrefix(mechanism, "SCRAM-") && bytes.Contains(message, []byte(",tokenauth=true")) {
		return api.NoDelegationTokens
	}
	return "invalid credentials"
}
