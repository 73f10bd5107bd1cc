package broker

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/access/auth"
	"sekali/internal/broker/api"
	"sekali/internal/clock"
	"sekali/internal/front"
	"sekali/internal/front/queueadmin"
	"sekali/internal/front/search"
	"sekali/internal/mirror/owner"
	"sekali/internal/vfs"
	"sekali/internal/web/console"
	"sekali/internal/wire"
)

// ConsoleURLs are the addresses at which the console is shown: those of the HTTP listeners, then that of the admin port
// if it may show it.
func (s *Server) ConsoleURLs() []string {
	all := s.listenerURLs()
	if s.adminShowsConsole() {
		all = append(all, "http://"+s.adminAddr().String())
	}
	for i := range all {
		all[i] += console.Path
	}
	return all
}

func (s *Server) listenerURLs() (all []string) {
	for _, l := range s.web.listeners {
		all = append(all, choice(l.security.tls != nil, "https://", "http://")+reachable(l))
	}
	return all
}

// reachable is the address of a listener for people to use: no wildcard.
func reachable(l *listener) string {
	if l.host != "" {
		return net.JoinHostPort(l.host, strconv.Itoa(int(l.port)))
	}
	if a, ok := l.ln.Addr().(*net.TCPAddr); ok && a.IP.IsUnspecified() {
		if name, err := vfs.Hostname(); err == nil {
			return net.JoinHostPort(name, strconv.Itoa(a.Port))
		}
	}
	return l.ln.Addr().String()
}

// adminShowsConsole reports whether the admin port reveals nothing that a local client could not ask for.
func (s *Server) adminShowsConsole() bool {
	hasLogin := func(l listenerSecurity) bool {
		return len(l.mechanisms) > 0 || (l.tls != nil && l.tls.files.clients != tls.NoClientCert)
	}
	return s.admin != nil && isLoopback(hostOf(s.adminAddr())) && s.authorizer == nil && !s.protection.dormant &&
		!slices.ContainsFunc(s.securities, hasLogin)
}

// MirrorReader reads the mirrors of the cluster at addr.
type MirrorReader func(ctx context.Context, addr string, dial func(string) (net.Conn, error)) ([]console.Mirror, error)

// newConsole needs all listeners open.
func (s *Server) newConsole() *console.Console {
	c := console.Config{
		Source: consoleSource{s}, Clock: s.clk, Authorizer: s.authorizer, ClusterID: s.clusterID, Node: s.nodeID,
		Bootstrap: "HOST:PORT", URLs: s.listenerURLs(), AdminOpen: s.adminShowsConsole(), Audit: s.audit,
		IsJournal: func(name string) bool {
			t := s.store.Catalog().ByName[name] // nil if only its leader knows it yet
			return strings.HasPrefix(name, owner.JournalPrefix) && (t == nil || t.Config.Mirror != "")
		},
		TopicID: func(name string) string {
			if t := s.store.Catalog().ByName[name]; t != nil {
				return t.ID.String()
			}
			return ""
		},
		Queues: consoleQueues{s.front.As(front.Owner), s.clk},
		Search: func(who auth.Principal) search.Config {
			as := s.front.As(front.Identity{Principal: who.Name, Host: who.Host})
			return search.Config{Brokers: as, Throttled: func() time.Duration { return as.Throttled(front.Reads) }}
		},
	}

	if len(s.listeners) > 0 {
		c.Bootstrap = reachable(s.listeners[0])
	}
	if s.readMirrors != nil {
		c.Mirrors = func(ctx context.Context) ([]console.Mirror, error) {
			return s.readMirrors(ctx, fmt.Sprintf(api.InProcessHost+":%d", s.nodeID, api.InProcessPort),
				func(addr string) (net.Conn, error) { return s.dialAs(addr, front.Owner) })
		}
	}
	return console.New(c)
}

func (s *Server) serveAdminConsole() {
	if s.admin != nil {
		s.admin.SetConsole(s.newConsole().Admin())
	}
}

// consoleQueues implements console.QueueSource.
type consoleQueues struct {
	as  front.Caller
	clk clock.Clock
}

// Describe implements console.QueueSource.
func (c consoleQueues) Describe(ctx context.Context, queue string) (*queueadmin.Queue, error) {
	return queueadmin.Describe(ctx, c.as, queue, c.clk.Wall())
}

// Letters implements console.QueueSource.
func (c consoleQueues) Letters(ctx context.Context, queue string, limit int) (*queueadmin.Plan, error) {
	return queueadmin.List(ctx, c.as, queue, queueadmin.Filter{Limit: limit})
}

// consoleSource implements console.Source.
type consoleSource struct{ s *Server }

// Nodes implements console.Source.
func (c consoleSource) Nodes() (live, down []int32) {
	live = []int32{c.s.nodeID}
	if !c.s.clustered {
		return live, nil
	}

	view := c.s.core.View()
	for _, m := range c.s.cfg.Cluster.RosterOf(view).Members {
		switch {
		case m.ID == c.s.nodeID:
		case view.Live(m.ID):
			live = append(live, m.ID)
		default:
			down = append(down, m.ID)
		}
	}
	return live, down
}

// Ask implements console.Source.
func (c consoleSource) Ask(ctx context.Context, node int32, q *console.Query) (*console.Report, error) {
	if node == c.s.nodeID {
		return c.s.reporter.Console(ctx, q)
	}

	body, err := console.Encode(q)
	if err != nil {
		return nil, err
	}
	req := kmsg.NewPtrDescribeQuorumRequest()
	req.UnknownTags.Set(console.Tag, body)
	got, err := c.s.askNode(ctx, node, req)
	if err != nil {
		return nil, err
	}

	resp := got.(*kmsg.DescribeQuorumResponse)
	if body, ok := wire.TaggedField(&resp.UnknownTags, console.Tag); ok {
		return console.Decode[console.Report](body)
	}
	return nil, fmt.Errorf("it sent no report: %s", api.OrEmpty(resp.ErrorMessage))
}

// firstListener returns the name and the address of the first listener, if there is one.
func (s *Server) firstListener() (name, address string) {
	if len(s.listeners) == 0 {
		return "", ""
	}
	return s.listeners[0].cfg.Name, reachable(s.listeners[0])
}
