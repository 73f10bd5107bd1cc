package main

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// explainTxn adds the broker's reason to a rejected lookup of a transaction coordinator. The client library drops that
// message, so the lookup is repeated.
func (f *clientFlags) explainTxn(err error, txnID string) error {
	if txnID == "" || !errors.Is(err, kerr.ClusterAuthorizationFailed) {
		return err
	}
	_ = f.withClient(func(ctx context.Context, cl *kgo.Client) error { // without a reason, err stays as it is
		req := kmsg.NewPtrFindCoordinatorRequest()
		req.CoordinatorType, req.CoordinatorKey, req.CoordinatorKeys = 1, txnID, []string{txnID}
		for _, b := range append(cl.DiscoveredBrokers(), cl.SeedBrokers()...) {
			resp, failed := req.RequestWith(ctx, b)
			if failed != nil {
				continue
			}
			for _, c := range resp.Coordinators {
				if c.ErrorCode == kerr.ClusterAuthorizationFailed.Code && c.ErrorMessage != nil {
					err = explain(err, *c.ErrorMessage)
				}
			}
			break
		}
		return nil
	})
	return err
}
