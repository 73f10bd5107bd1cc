package auth

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

const topicCharacters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"

// CheckEffect returns why an ACL can match no request, or nil. Such an ACL is valid and is stored, as in Kafka.
func (b Binding) CheckEffect() error {
	addr, err := netip.ParseAddr(b.Host)
	isAddress := err == nil && !addr.Unmap().IsUnspecified() && !addr.IsMulticast()
	_, isRange := parseRange(b.Host)
	everyName := b.Name == Wildcard && b.Pattern == Literal

	switch {
	case !strings.HasPrefix(b.Principal, "User:"):
		return fmt.Errorf("principal %.100q matches no client; write User:NAME, with a capital U", b.Principal)
	case b.Host != Wildcard && !isAddress && !isRange:
		return fmt.Errorf("host %.100q matches no client; write an IP address without brackets, port or spaces, "+
			"a CIDR range, or *", b.Host)
	case b.Type == Topic && !everyName && strings.Trim(b.Name, topicCharacters) != "":
		return fmt.Errorf("%.100q matches no topic; write a name, a prefix without * in a prefixed ACL, or * alone", b.Name)
	case b.Operation != AllOperations && !slices.Contains(Operations(b.Type), b.Operation):
		return fmt.Errorf("%s is no operation on a %s", b.Operation, b.Type)
	}
	return nil
}
