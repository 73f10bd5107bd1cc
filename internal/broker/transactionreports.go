package broker

import (
	"context"

	"sekali/internal/clock"
	"sekali/internal/health/diagnosis"
	"sekali/internal/web/console"
)

// surveyTransactions asks all nodes at once what a diagnosis needs to know of their transactions. A group, its
// partitions and the transactions that hold it up may each be on another node.
func surveyTransactions(ctx context.Context, s *Server) *diagnosis.Transactions {
	ctx, cancel := clock.WithTimeout(ctx, s.clk, leadersWait)
	defer cancel()

	live, _ := consoleSource{s}.Nodes()
	reports := make(chan *console.Report, len(live))
	for _, node := range live {
		go func() {
			r, _ := consoleSource{s}.Ask(ctx, node, &console.Query{Held: true, Txns: true, Notices: true})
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
