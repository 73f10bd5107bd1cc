package localcluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/cluster/status"
)

// Status is what `sekali cluster status` shows. It fails only if no node sends a report, as none of Kafka does.
func (c *Cluster) Status(ctx context.Context) (*status.Status, error) {
	reports, failures, err := c.Reports(ctx, "")
	if err != nil {
		return nil, err
	}
	return status.Merge(reports, failures), nil
}

// Reports asks every node, for extra such as status.WithTier too, and says why some sent none. It fails if all did.
func (c *Cluster) Reports(ctx context.Context, extra string) ([]*status.Report, map[int32]error, error) {
	var reports []*status.Report
	var all error
	failures := map[int32]error{}
	for _, n := range c.Nodes {
		if r, err := n.report(ctx, extra); err != nil {
			failures[n.ID] = err
			all = errors.Join(all, err)
		} else {
			reports = append(reports, r)
		}
	}

	if len(reports) == 0 {
		return nil, nil, all
	}
	return reports, failures, nil
}

// Healthy is nil if the status is healthy now, and otherwise lists its problems.
func (c *Cluster) Healthy(ctx context.Context) error {
	s, err := c.Status(ctx)
	if err != nil || s.Health == status.Healthy {
		return err
	}
	return fmt.Errorf("the cluster is %s: %s: %+v", s.Health, strings.Join(s.Problems, "; "),
		s.Unhealthy[:min(len(s.Unhealthy), 3)])
}

func (n *Node) report(ctx context.Context, extra string) (*status.Report, error) {
	if !n.running() {
		return nil, fmt.Errorf("node %d does not run", n.ID)
	}

	req := kmsg.NewPtrDescribeQuorumRequest()
	req.UnknownTags.Set(status.Tag, []byte(extra))
	resp, err := Request[*kmsg.DescribeQuorumResponse](ctx, n, req)
	if err != nil {
		return nil, err
	}

	r, err := new(status.Report), fmt.Errorf("node %d sends no report", n.ID)
	resp.UnknownTags.Each(func(tag uint32, body []byte) {
		if tag == status.Tag {
			err = json.Unmarshal(body, r)
		}
	})
	return r, err
}
