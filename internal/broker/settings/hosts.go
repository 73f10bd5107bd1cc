package settings

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"time"

	"sekali/internal/access/quota"
)

// lookupTimeout bounds the lookups of all host names in one setting.
const lookupTimeout = 10 * time.Second

var hostName = regexp.MustCompile(`^(?i)([a-z0-9_-]+\.)*[a-z0-9_-]*[a-z][a-z0-9_-]*\.?$`)

// hosts resolves the host names in max.connections.per.ip.overrides. Like Kafka it looks a name up when the setting is
// made, not for each connection. Owner: settings, under its mutex.
type hosts struct {
	lookup func(ctx context.Context, network, host string) ([]netip.Addr, error) // nil: the system's resolver
	known  map[string][]netip.Addr                                               // the names resolved last
}

// resolve gives every address of a named host that host's limit. The error is a *SettingError.
func (h *hosts) resolve(c *Config) error {
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	defer cancel()
	lookup := h.lookup
	if lookup == nil {
		lookup = net.DefaultResolver.LookupNetIP
	}

	known, limits := map[string][]netip.Addr{}, map[string]int{}
	for _, host := range slices.Sorted(maps.Keys(c.ConnsMaxPerIPOf)) {
		if !hostName.MatchString(host) {
			continue
		}
		addrs, ok := h.known[host]
		if !ok {
			var err error
			if addrs, err = lookup(ctx, "ip", host); err != nil {
				return &SettingError{Name: "max.connections.per.ip.overrides", Value: getPerIPOf(c),
					Reason: fmt.Sprintf("%v; correct the name or give its address", err)}
			}
		}
		known[host] = addrs
		for _, a := range addrs {
			limits[a.Unmap().String()] = c.ConnsMaxPerIPOf[host]
		}
	}

	h.known, c.hostLimits = known, limits
	return nil
}

// SetResolver replaces the system's resolver of host names. Call it before any request names a host.
func (st *Live) SetResolver(lookup func(ctx context.Context, network, host string) ([]netip.Addr, error)) {
	st.hosts.lookup = lookup
}

// HostResolver looks up the host names of one request or import, within one timeout for all.
func (st *Live) HostResolver(ctx context.Context) quota.Resolver {
	ends := st.static.Clock.Mono() + lookupTimeout
	return func(host string) (ips []string, _ error) {
		if !hostName.MatchString(host) {
			return nil, errors.New("check its spelling")
		}

		ctx, cancel := context.WithTimeout(ctx, ends-st.static.Clock.Mono())
		defer cancel()
		lookup := st.hosts.lookup
		if lookup == nil {
			lookup = net.DefaultResolver.LookupNetIP
		}

		addrs, err := lookup(ctx, "ip", host)
		for _, a := range addrs {
			ips = append(ips, a.Unmap().String())
		}
		slices.Sort(ips)
		return ips, err
	}
}
