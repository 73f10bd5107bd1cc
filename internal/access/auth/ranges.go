package auth

import (
	"fmt"
	"net/netip"
	"strconv"
	"strings"
)

// CheckHost rejects, with ErrBinding, a host that has a slash and is no CIDR range. Binding.Check does not, because
// stored ACLs may have such a host; it matches no client.
func CheckHost(host string) error {
	if !strings.Contains(host, "/") {
		return nil
	}
	if _, ok := parseRange(host); !ok {
		return fmt.Errorf("%w: host %.100q is not a CIDR range such as 10.0.0.0/8 or 2001:db8::/32 "+
			"(write IPv4 ranges without ::ffff:)", ErrBinding, host)
	}
	return nil
}

// inRange reports whether a client's address is in a CIDR range. An IPv4 client is in IPv4 ranges only, also when it
// connects through an IPv6 socket. Zones are ignored.
func inRange(cidr, client string) bool {
	prefix, ok := parseRange(cidr)
	addr, err := netip.ParseAddr(client)
	return ok && err == nil && prefix.Contains(addr.WithZone("").Unmap())
}

// parseRange accepts what Kafka does, which is more than netip.ParsePrefix: leading zeros (decimal), brackets and a
// zone. Like Kafka it rejects IPv4-mapped ranges.
func parseRange(cidr string) (netip.Prefix, bool) {
	host, length, _ := strings.Cut(cidr, "/")
	var addr netip.Addr
	if strings.Contains(host, ":") {
		if strings.HasPrefix(host, "[") && strings.HasSuffix(host, "]") {
			host = host[1 : len(host)-1]
		}
		addr, _ = netip.ParseAddr(host) // the zero address makes the prefix invalid
		length = strings.TrimPrefix(length, "+")
	} else if len(length) <= 2 {
		addr = parseIPv4(host)
	}

	bits, err := strconv.ParseUint(length, 10, 8)
	prefix := netip.PrefixFrom(addr, int(bits))
	return prefix, err == nil && prefix.IsValid() && !addr.Is4In6()
}

// parseIPv4 reads four decimal numbers of up to three digits; it returns the zero address for anything else.
func parseIPv4(text string) netip.Addr {
	var octets [4]byte
	for i := range octets {
		digits, rest, more := strings.Cut(text, ".")
		n, err := strconv.ParseUint(digits, 10, 8)
		if err != nil || len(digits) > 3 || more != (i < 3) {
			return netip.Addr{}
		}
		octets[i] = byte(n)
		text = rest
	}
	return netip.AddrFrom4(octets)
}
