package settings

import (
	"fmt"
	"maps"
	"math"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// ConnsMaxFrom is how many connections one address may have open.
func (c *Config) ConnsMaxFrom(ip string) int {
	if n, ok := c.ConnsMaxPerIPOf[ip]; ok {
		return n
	}
	if n, ok := c.hostLimits[ip]; ok {
		return n
	}
	return c.ConnsMaxPerIP
}

// setPerIP keeps 0 as -1, since a zero field stands for the default.
func setPerIP(c *Config, v string) error {
	n, err := ParseBetween(v, 0, math.MaxInt32)
	if err != nil {
		return err
	}
	if c.ConnsMaxPerIP = int(n); n == 0 {
		c.ConnsMaxPerIP = -1
	}
	return nil
}

func getPerIPOf(c *Config) string {
	var all []string
	for _, ip := range slices.Sorted(maps.Keys(c.ConnsMaxPerIPOf)) {
		all = append(all, ip+":"+strconv.Itoa(c.ConnsMaxPerIPOf[ip]))
	}
	return strings.Join(all, ",")
}

// setPerIPOf reads HOST:NUMBER,... and splits at the last colon, as Kafka does, so that IPv6 needs no brackets. Host
// names are kept as they are; hosts.resolve looks them up.
func setPerIPOf(c *Config, v string) error {
	limits := map[string]int{}
	for part := range strings.SplitSeq(v, ",") {
		if part = strings.TrimSpace(part); part == "" {
			continue
		}
		at := strings.LastIndexByte(part, ':')
		if at < 0 {
			return fmt.Errorf("%q is not HOST:NUMBER", part)
		}
		host := strings.TrimSpace(part[:at])
		if ip, err := netip.ParseAddr(strings.Trim(host, "[]")); err == nil {
			host = ip.Unmap().String()
		} else if !hostName.MatchString(host) {
			return fmt.Errorf("%q is neither an address nor a host name", host)
		}
		n, err := ParseBetween(part[at+1:], 0, math.MaxInt32)
		if err != nil {
			return fmt.Errorf("%s: %w", host, err)
		}
		limits[host] = int(n)
	}
	c.ConnsMaxPerIPOf = limits
	return nil
}

// AcceptRate is max.connection.creation.rate; math.MaxInt32 means no limit.
func (c *Config) AcceptRate() int { return c.acceptRate }
