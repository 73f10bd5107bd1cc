package heal

import (
	"cmp"
	"slices"

	"sekali/internal/cluster/status"
)

// Losses lists the ranges that no replica can read, of all partitions or of one that is named as topic-number. With
// accept it has every replica skip them, but for those that may decide a transaction.
func (s *Service) Losses(partition string, accept bool) (all []status.Loss, err error) {
	ctx, done := s.bounded()
	defer done()
	v := s.cfg.View()
	for p := range v.Partitions() {
		for _, l := range p.Losses() {
			loss := status.Loss{Partition: placeOf(v, p.TP).String(), First: l.First, Last: l.Next - 1}
			switch {
			case l.Accepted || partition != "" && partition != loss.Partition:
				continue
			case l.Deciding:
				loss.Kept = DecidingHelp
			case accept:
				if err := s.cfg.Agent.AcceptLoss(ctx, p.TP, l); err != nil {
					return all, err
				}
			}
			all = append(all, loss)
		}
	}
	slices.SortFunc(all, func(a, b status.Loss) int {
		return cmp.Or(cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.First, b.First))
	})
	return all, nil
}
