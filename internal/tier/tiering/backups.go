package tiering

import (
	"context"
	"fmt"
	"strings"
	"time"

	"sekali/internal/blob"
	"sekali/internal/tier"
	"sekali/internal/tier/stored"
	"sekali/internal/tier/tierbackup"
)

// Backups takes the node's backups. The node runs the periodic ones once it can take images.
func (s *Service) Backups() *tierbackup.Service { return s.backups }

// AdmitBackup rejects a backup by hand to a URL where a restore would seek the tier's own. The same URL at another
// endpoint is another place. A nil service admits all.
func (s *Service) AdmitBackup(url, endpoint string) error {
	if s == nil || !tierbackup.Overlaps(url, s.bucket.String()) {
		return nil
	}
	own := strings.TrimSuffix(s.Settings().Endpoint, "/")
	if strings.HasPrefix(url, "s3:") && strings.TrimSuffix(endpoint, "/") != own {
		return nil
	}
	return fmt.Errorf("%s is where its tier keeps its objects and backups: give --to-tier, or another target", url)
}

func (s *Service) newBackups(objects blob.Store) *tierbackup.Service {
	set := s.Settings()
	return tierbackup.New(tierbackup.Config{
		Bucket: objects, Inside: set.URL == "", Interval: time.Duration(set.BackupIntervalMs) * time.Millisecond,
		Clock: s.c.Clock, Log: s.c.Log, Image: s.c.Image, Generation: s.Generation,
		Outdate:  func(ctx context.Context) error { return s.core.Outdate(ctx) },
		InCharge: func() bool { return s.Controls() && s.InUse() },
		Takeover: func() int64 {
			state, err := s.state()
			if err != nil {
				return 0
			}
			return tier.LastTakeover(state)
		},
		Claimed: func() bool {
			state, err := s.state()
			if err != nil {
				return false
			}
			claimed, disowned := tier.Claimed(state)
			return claimed || disowned
		},
	})
}

// republish returns to the bucket the manifests that a restore has left on this node.
func (s *Service) republish(ctx context.Context, claimed bool) error {
	return stored.Republish(ctx, s.c.FS, s.c.Store.Dir(), s.bucket, claimed)
}
