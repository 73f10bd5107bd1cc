package broker

import (
	"context"
	"strings"

	"sekali/internal/clock"
	"sekali/internal/front"
	"sekali/internal/health/diagnosis"
	"sekali/internal/metrics/telemetry"
	"sekali/internal/web/console"
)

var surveyQuery = &console.Query{Held: true, Txns: true, Notices: true, Rejections: true, Producers: true}

// surveyTransactions asks all nodes at once what a diagnosis needs to know of their transactions and
// rejections. A group, its partitions and the transactions that hold it up may each be on another node.
func surveyTransactions(ctx context.Context, s *Server) *diagnosis.Transactions {
	all := &diagnosis.Transactions{
		Open: map[int64]diagnosis.Txn{}, Blockers: map[diagnosis.Partition]int64{},
		Claims: map[telemetry.Mark][]telemetry.Claim{},
	}

	live, _ := consoleSource{s}.Nodes()
	var responsive []int32
	for _, r := range survey(ctx, s, live, surveyQuery) {
		responsive = append(responsive, r.Node)
		all.Notices = append(all.Notices, r.Notices...)
		all.Rejections = append(all.Rejections, rejectionsIn(r)...)
		for _, h := range r.Held {
			all.Blockers[diagnosis.Partition{Topic: h.TP.Topic, Number: h.TP.Partition}] = h.PID
		}
		for _, t := range r.Txns {
			all.Open[t.PID] = diagnosis.Txn{
				ID: t.ID, Client: t.Client, Age: t.Age, Timeout: t.Timeout, Prepared: t.Token != "", Decided: t.Decided,
			}
		}
	}

	if marks := all.Marks(); len(marks) > 0 {
		for _, r := range survey(ctx, s, responsive, &console.Query{Claims: marks}) {
			for _, c := range r.Claims {
				all.Claims[c.Mark] = append(all.Claims[c.Mark], c)
			}
		}
	}
	return all
}

// survey returns the reports of the nodes that respond within leadersWait.
func survey(ctx context.Context, s *Server, nodes []int32, q *console.Query) (all []*console.Report) {
	ctx, cancel := clock.WithTimeout(ctx, s.clk, leadersWait)
	defer cancel()

	reports := make(chan *console.Report, len(nodes))
	for _, node := range nodes {
		go func() {
			r, _ := consoleSource{s}.Ask(ctx, node, q)
			reports <- r
		}()
	}

	for range nodes {
		if r := <-reports; r != nil {
			all = append(all, r)
		}
	}
	return all
}

// rejectionsIn reads the response to surveyQuery. A node of 0.8.0 or earlier lists its producers instead, whose errors
// come without a topic.
func rejectionsIn(r *console.Report) []telemetry.Rejection {
	var all []telemetry.Rejection
	for _, x := range r.Rejections {
		// A node lends its own ids to one HTTP request after another, and notes a worker's failure under its group.
		lent := strings.HasPrefix(x.TxnID, front.ReservedIDs)
		if lent {
			x.TxnID = ""
		}
		if !lent || x.Group != "" || x.Quota != "" {
			all = append(all, x)
		}
	}

	for i := range r.Producers {
		if rejection, found := r.Producers[i].Rejection(); found {
			all = append(all, rejection)
		}
	}
	return all
}
