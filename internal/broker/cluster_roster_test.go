package broker

import (
	"encoding/json"
	"strings"
	"testing"

	"sekali/internal/access/auth"
	"sekali/internal/cluster/status"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestChangingNodesNeedsTheRightToAlter(t *testing.T) {
	s := startSecure(t, nil)
	s.user("alice", "alice", auth.SHA256)
	s.allow("alice", auth.Describe, auth.Cluster, auth.ClusterName)
	send := func(body string) (code int16, out status.Outcome) {
		req := kmsg.NewPtrDescribeQuorumRequest()
		req.UnknownTags.Set(status.ChangeTag, []byte(body))
		resp := call[*kmsg.DescribeQuorumResponse](t, s.loggedIn("alice"), req)
		resp.UnknownTags.Each(func(_ uint32, value []byte) {
			if err := json.Unmarshal(value, &out); err != nil {
				t.Error(err)
			}
		})
		return resp.ErrorCode, out
	}
	const remove = `{"action":"remove","node":1}`
	if code, out := send(remove); code != kerr.ClusterAuthorizationFailed.Code || out.Rejected != "" {
		t.Errorf("with the right to describe: code %d, %+v", code, out)
	}
	s.allow("alice", auth.Alter, auth.Cluster, auth.ClusterName)
	if code, out := send(remove); code != 0 || !strings.Contains(out.Rejected, "single node") {
		t.Errorf("with the right to alter: code %d, %+v", code, out)
	}
	if code, _ := send("{"); code != kerr.InvalidRequest.Code {
		t.Errorf("a malformed change: code %d", code)
	}
}
