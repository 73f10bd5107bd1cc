package broker

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestAnAcknowledgedChangeHasItsAuditLine(t *testing.T) {
	n := start(t, withAudit(t))
	n.coordinate()
	n.topic("t1", 1, nil)
	c := n.dial()

	// The lines of a large request take longer to write than its response takes to arrive.
	req := &kmsg.IncrementalAlterConfigsRequest{}
	for i := range 500 {
		req.Resources = append(req.Resources, kmsg.IncrementalAlterConfigsRequestResource{
			ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: fmt.Sprint("g", i),
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
				{Name: "share.auto.offset.reset", Value: new("latest")}}})
	}
	call[*kmsg.IncrementalAlterConfigsResponse](t, c, req)
	if waiting := n.audit.Stats().Waiting; waiting > 0 {
		t.Errorf("%d lines are not written yet", waiting)
	}

	// This response is sent from the group's coordinator.
	eventually(t, "the commit", func() bool { return commitCode(t, c, commitRequest(9, "g", [16]byte{}, 0)) == 0 })
	if text := read(t, n.cfg.AuditFile()); !hasAuditLine(text, `"OffsetCommit" "success"`) {
		t.Errorf("the commit has no line in\n%s", text[len(text)-min(len(text), 2000):])
	}
}

// The file is read while the node runs, as a crash would leave it.
func TestEachResetOfAGroupHasItsAuditLineBeforeItsResponse(t *testing.T) {
	n := start(t, withAudit(t))
	n.coordinate()
	n.topic("t1", 1, nil)
	c := n.dial()

	for _, offset := range []int64{7, 0, 5} {
		eventually(t, "the commit", func() bool { return commitCode(t, c, commitRequest(9, "g", [16]byte{}, offset)) == 0 })

		want := fmt.Sprintf(`"OffsetCommit" "success" "latest":{"0":%d}`, offset)
		if text := read(t, n.cfg.AuditFile()); !hasAuditLine(text, want) {
			t.Errorf("no line with %s in\n%s", want, text)
		}
	}
}
