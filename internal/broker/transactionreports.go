package broker

import (
	"context"

	"sekali/internal/clock"
	"sekali/internal/health/diagnosis"
	"sekali/internal/metrics/telemetry"
	"sekali/internal/web/console"
)

var surveyQuery = &console.Query{Held: true, Txns: true, Notices: true, Rejections: true, Producers: true}

// surveyTransactions asks all nodes at once what a diagnosis needs to know of their transactions and
// rejections. A group, its partitions and the transactions that hold it up may each be on another node.
func surveyTransactions(ctx context.Context, s *Server) *diagnosis.Transactions {
	ctx, cancel := clock.WithTimeout(ctx, s.clk, leadersWait)
	defer cancel()

	live, _ := consoleSource{s}.Nodes()
	reports := make(chan *console.Report, len(live))
	for _, node := range live {
		go func() {
			r, _ := consoleSource{s}.Ask(ctx, node, surveyQuery)
			reports <- r
		}()
	}

	all := &diagnosis.Transactions{Open: map[int64]diagnosis.Txn{}, Blockers: map[diagnosis.Partition]int64{}}
	for range live {
		r := <-reports
		if r == nil {
			continue
		}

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
	return all
}

// rejectionsIn reads the response to surveyQuery. A node of 0.8.0 or earlier lists its producers instead, whose errors
// come without a topic.
func rejectionsIn(r *console.Report) []telemetry.Rejection {
	all := r.Rejections
	for i := range r.Producers {
		if rejection, found := r.Producers[i].Rejection(); found {
			all = append(all, rejection)
		}
	}
	return all
}
