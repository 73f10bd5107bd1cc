package console

import (
	"testing"

	"sekali/internal/cluster/status"
	"sekali/internal/tier/tierstatus"
)

func TestTieringPage(t *testing.T) {
	var node *tierstatus.Node
	c := over(func(*Query) *Report {
		return &Report{Layout: []Topic{{Name: "orders"}},
			Status: &status.Report{Node: 1, Tier: node, Members: []status.Member{{ID: 1, State: status.Live}}}}
	})
	wantText(t, shown(t, c, "tiering"), "Tiering is off")
	node = &tierstatus.Node{URL: "s3://ledger/prod", Claim: tierstatus.Held}
	wantText(t, shown(t, c, "tiering"), "Nothing is due", "No tiered topics", "Last backup: none")
	node.Traffic.LastError, node.Backup.TimeMs = "<b>denied</b>", 86_400_000
	node.Partitions = []tierstatus.Partition{{Topic: "orders", RemoteBytes: 4096, Blocked: "<i>open</i>"}}
	wantText(t, shown(t, c, "tiering"), "1 problem", "<b>denied</b>", "orders-0 wait: <i>open</i>", "4.0 KiB",
		"1970-01-02")
	wantText(t, shown(t, c, "topics"), "4.0 KiB in the bucket")
	wantText(t, shown(t, c, "topic?name=orders"), "4.0 KiB in the bucket")
	wantText(t, shown(t, c, ""), "tiering: the last request of node 1 failed")
}
