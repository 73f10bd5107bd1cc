package report

import (
	"context"
	"errors"
	"runtime/debug"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/broker/api"
	"sekali/internal/check"
	"sekali/internal/web/console"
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

// handleConsoleQuery reports to the console of another node, which applies the ACLs. No client may ask.
func (s *Reporter) handleConsoleQuery(r *api.Request, query []byte) kmsg.Response {
	resp := r.Msg.ResponseKind().(*kmsg.DescribeQuorumResponse)
	if !r.Caller.InProcess() || r.Caller.Who().Name != api.OwnerPrincipal {
		s.audit.DeniedAccess(r.Caller.Actor(), "nodes-only")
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

func (s *Reporter) encodedReport(ctx context.Context, query []byte) ([]byte, error) {
	q, err := console.Decode[console.Query](query)
	if err != nil {
		return nil, err
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer s.clk.AfterFunc(reportWait, cancel).Stop()
	report, err := s.Console(ctx, q)
	if err != nil {
		return nil, err
	}
	return console.Encode(report)
}

// Console returns what this node knows of a query. It returns when ctx ends, even if a stalled disk holds the report.
func (s *Reporter) Console(ctx context.Context, q *console.Query) (*console.Report, error) {
	if s.reports.Add(1) > reportsMax {
		s.reports.Add(-1)
		return nil, errReportsStalled
	}

	// The report runs on a goroutine of its own, which can be left behind. After a panic, done is closed and empty.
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
func (s *Reporter) catchReport() {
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
