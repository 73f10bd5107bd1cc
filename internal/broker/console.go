package broker

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"runtime/debug"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/broker/api"
	"sekali/internal/check"
	"sekali/internal/front"
	"sekali/internal/vfs"
	"sekali/internal/web/console"
	"sekali/wire"
)

const (
	// reportsMax bounds the reports under way. One that a stalled disk holds outlives its page.
	reportsMax = 32
	// reportWait is how long a node works on a report for another.
	reportWait = 3 * time.Second
)

var (
	errReportsStalled = errors.New("earlier reports are stalled: look at its disk")
	errReportFailed   = errors.New("its report failed: read its log")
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
		return len(l.mechanisms) > 0 || l.tls != nil && l.tls.files.clients != tls.NoClientCert
	}
	return s.admin != nil && isLoopback(hostOf(s.adminAddr())) && s.authorizer == nil &&
		!slices.ContainsFunc(s.securities, hasLogin)
}

// newConsole needs all listeners open.
func (s *Server) newConsole() *console.Console {
	c := console.Config{
		Source: consoleSource{s}, Clock: s.clk, Authorizer: s.authorizer, ClusterID: s.clusterID, Node: s.nodeID,
		Bootstrap: "HOST:PORT", URLs: s.listenerURLs(), AdminOpen: s.adminShowsConsole(),
	}
	if len(s.listeners) > 0 {
		c.Bootstrap = reachable(s.listeners[0])
	}
	return console.New(c)
}

func (s *Server) serveAdminConsole() {
	if s.admin != nil {
		s.admin.SetConsole(s.newConsole().Admin())
	}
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
		return c.s.reportWithin(ctx, q)
	}
	body, err := console.Encode(q)
	if err != nil {
		return nil, err
	}
	req := kmsg.NewPtrDescribeQuorumRequest()
	req.UnknownTags.Set(console.Tag, body)
	got, err := c.s.front.As(front.Owner).RequestAt(ctx, node, req)
	if err != nil {
		return nil, err
	}
	resp := got.(*kmsg.DescribeQuorumResponse)
	if body, ok := wire.TaggedField(&resp.UnknownTags, console.Tag); ok {
		return console.Decode[console.Report](body)
	}
	return nil, fmt.Errorf("it sent no report: %s", api.OrEmpty(resp.ErrorMessage))
}

// handleConsoleQuery reports to the console of another node, which applies the ACLs. No client may ask.
func (s *Server) handleConsoleQuery(r *api.Request, query []byte) kmsg.Response {
	resp := r.Msg.ResponseKind().(*kmsg.DescribeQuorumResponse)
	if !r.Caller.InProcess() || r.Caller.Who().Name != api.OwnerPrincipal {
		resp.ErrorCode, resp.ErrorMessage = kerr.ClusterAuthorizationFailed.Code,
			new("only nodes may ask for the console's reports")
		return resp
	}
	body, err := s.encodedReport(r.Caller.Context(), query)
	if err != nil {
		resp.ErrorCode, resp.ErrorMessage = kerr.UnknownServerError.Code, new(err.Error())
		return resp
	}
	resp.UnknownTags.Set(console.Tag, body)
	return resp
}

func (s *Server) encodedReport(ctx context.Context, query []byte) ([]byte, error) {
	q, err := console.Decode[console.Query](query)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer s.clk.AfterFunc(reportWait, cancel).Stop()
	report, err := s.reportWithin(ctx, q)
	if err != nil {
		return nil, err
	}
	return console.Encode(report)
}

// reportWithin is consoleReport, but returns when ctx ends.
func (s *Server) reportWithin(ctx context.Context, q *console.Query) (*console.Report, error) {
	if s.reports.Add(1) > reportsMax {
		s.reports.Add(-1)
		return nil, errReportsStalled
	}
	done := make(chan *console.Report, 1)
	go func() {
		defer s.reports.Add(-1)
		defer close(done)
		defer s.catchReport()
		done <- s.consoleReport(q)
	}()
	select {
	case r, ok := <-done:
		if !ok {
			return nil, errReportFailed
		}
		return r, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// catchReport keeps a panic from costing more than the page, unless it is a broken invariant.
func (s *Server) catchReport() {
	v := recover()
	if v == nil {
		return
	}
	s.metrics.Panicked()
	s.log.Error("panic while reporting to the console", "panic", v, "stack", string(debug.Stack()))
	if broken, ok := v.(*check.Violation); ok {
		check.Fail("%s", broken.Text)
	}
}
