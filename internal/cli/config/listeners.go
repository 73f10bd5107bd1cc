package config

import (
	"fmt"
	"strings"
)

// checkBareListener rejects an address without a protocol, such as that of --listen, in place of listeners that have
// TLS or logins. It would serve plain text, though nobody has written that word.
func checkBareListener(layers []Layer) error {
	top, replaced := strongest(layers, "listeners"), -1
	for i, l := range layers {
		if strings.Contains(l.Values["listeners"], "://") {
			replaced = i
		}
	}
	if replaced < 0 || replaced == top {
		return nil
	}

	address, former := layers[top].Values["listeners"], layers[replaced].Values["listeners"]
	if !isSecured(layers, former) || isSecured(layers, "PLAINTEXT://"+address) {
		return nil
	}
	return fmt.Errorf("%s: the address %s has neither TLS nor logins, and would replace listeners=%s (%s); "+
		"write the listener's name before it, as in NAME://%[2]s",
		layers[top].Source, address, former, layers[replaced].Source)
}

// isSecured reports whether one of the listeners has TLS or logins.
func isSecured(layers []Layer, listeners string) bool {
	const protocols = "listener.security.protocol.map"

	values := map[string]string{"listeners": listeners}
	if at := strongest(layers, protocols); at >= 0 {
		values[protocols] = layers[at].Values[protocols]
	}
	return keepsClientsOut(values)
}
