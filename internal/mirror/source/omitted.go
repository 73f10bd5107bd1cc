package source

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/mirror/cut"
)

// ErrOmitted means that the source uses an internal topic, or something in its place, and does not show it.
var ErrOmitted = errors.New("such a source needs --loose, with which a switch carries everything, but a promotion " +
	"can tear transactions")

// CheckGroups returns ErrOmitted if the source lists a group and does not show its offsets topic.
func (c *Client) CheckGroups(ctx context.Context, m *Metadata) error {
	if len(m.partitions(cut.OffsetsTopic)) > 0 {
		return nil
	}

	groups, err := c.listGroups(ctx)
	if err != nil || len(groups) == 0 {
		return err
	}
	return c.CheckShown(ctx, m, cut.OffsetsTopic, fmt.Sprintf("the group %q", groups[0].Group))
}

// CheckTransactions returns ErrOmitted if the source lists a transactional id and does not show its transaction log. A
// source need not list them, so this only saves the time until the mirror meets a marker.
func (c *Client) CheckTransactions(ctx context.Context, m *Metadata) error {
	if len(m.partitions(cut.StateTopic)) > 0 {
		return nil
	}

	list, _ := kmsg.NewPtrListTransactionsRequest().RequestWith(ctx, c.kafka)
	if list == nil || len(list.TransactionStates) == 0 {
		return nil
	}
	id := list.TransactionStates[0].TransactionalID
	return c.CheckShown(ctx, m, cut.StateTopic, fmt.Sprintf("the transactional id %q", id))
}

// CheckShown returns ErrOmitted if no broker shows an internal topic whose use the caller has seen. It asks them all,
// since the topic may have been created after m was read.
func (c *Client) CheckShown(ctx context.Context, m *Metadata, topic, use string) error {
	views := c.survey(ctx, m, []string{topic})
	for _, node := range m.brokers {
		if views[node] == nil {
			return fmt.Errorf("source broker %d does not respond", node)
		}
		if len(views[node].partitions(topic)) > 0 {
			return nil
		}
	}
	return fmt.Errorf("the source has %s, but shows no topic %s; %w", use, topic, ErrOmitted)
}

// ListsAllGroups reports whether the user has Describe on the cluster. Otherwise the source silently lists only the
// groups that the user may describe.
func (c *Client) ListsAllGroups(ctx context.Context) bool {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.IncludeClusterAuthorizedOperations = true
	resp, err := req.RequestWith(ctx, c.kafka)
	return err == nil && kerr.ErrorForCode(resp.ErrorCode) == nil &&
		resp.ClusterAuthorizedOperations&(1<<kmsg.ACLOperationDescribe) != 0
}
