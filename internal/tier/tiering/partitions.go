package tiering

import (
	"context"
	"errors"

	"sekali/internal/tier/tierstatus"
	"sekali/internal/tier/whole"
	"sekali/plog"
	"sekali/store"
)

// InBucket names a topic that has records in a bucket, if there is one.
func InBucket(st *store.Store) string {
	for _, t := range st.Catalog().ByID {
		for _, l := range t.Partitions {
			if l != nil && plog.Tiered(l).Mark().Holds() {
				return t.Name
			}
		}
	}
	return ""
}

// Of implements whole.Tiers.
func (s *Service) Of(*plog.Log) whole.Remote { return nil }

// DeleteBefore raises the log start of a partition that this node leads.
func (s *Service) DeleteBefore(l *plog.Log, offset int64) error { return l.DeleteBefore(offset) }

// Status makes no request.
func (s *Service) Status() tierstatus.Node {
	return tierstatus.Node{URL: s.bucket.String(), Claim: tierstatus.Unclaimed, Traffic: s.bucket.Traffic()}
}

// Claim takes the bucket over.
func (s *Service) Claim(context.Context) error { return errors.ErrUnsupported }
