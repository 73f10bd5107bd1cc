package broker

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/access/auth"
	"sekali/internal/broker/api"
	"sekali/internal/clock"
	"sekali/internal/storage/store"
	"sekali/internal/vfs"
	"sekali/meta"
)

// TestUsersAndRulesOnAFullDisk: a user or rules that find no room are refused with the reason and are not there in
// part, they and new topics take nothing of the reserve while it is lent, what is there can still be taken back, and
// all of it works again when there is room.
func TestUsersAndRulesOnAFullDisk(t *testing.T) {
	// Time stands still: housekeeping would free and take blocks at moments that the test does not choose.
	s := startSecure(t, func(c *Config) { c.Clock = clock.NewSim(time.Now().UnixMilli()) })
	disk := s.fs.(*vfs.Mem)
	c := s.raw("PLAINTEXT")
	user := func(name string) (int16, string) {
		t.Helper()
		r := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
		for _, m := range []auth.Mechanism{auth.SHA256, auth.SHA512} {
			r.Upsertions = append(r.Upsertions, kmsg.AlterUserSCRAMCredentialsRequestUpsertion{Name: name,
				Mechanism: int8(m), Iterations: auth.IterationsMin, Salt: make([]byte, 255), SaltedPassword: []byte(name)})
		}
		got := call[*kmsg.AlterUserSCRAMCredentialsResponse](t, c, r).Results[0]
		return got.ErrorCode, api.OrEmpty(got.ErrorMessage)
	}
	rules := func(n int) (int16, string) {
		t.Helper()
		r := kmsg.NewPtrCreateACLsRequest()
		r.Version = 2
		for i := range n {
			r.Creations = append(r.Creations, kmsg.CreateACLsRequestCreation{ResourceType: kmsg.ACLResourceTypeTopic,
				ResourceName: fmt.Sprint(i, strings.Repeat("x", 200)), ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
				Principal: "User:alice", Host: "*", Operation: kmsg.ACLOperationRead, PermissionType: kmsg.ACLPermissionTypeAllow})
		}
		got := call[*kmsg.CreateACLsResponse](t, c, r).Results
		for _, one := range got {
			if one.ErrorCode != got[0].ErrorCode {
				t.Errorf("some rules were stored, others not: %+v", got)
			}
		}
		return got[0].ErrorCode, api.OrEmpty(got[0].ErrorMessage)
	}
	refused := func(what string, code int16, why string) {
		t.Helper()
		if code != kerr.KafkaStorageError.Code || !strings.Contains(why, "no space") {
			t.Errorf("%s on a full disk: code %d, %q", what, code, why)
		}
	}
	disk.SetCapacity(disk.Used())
	last, code, why := 0, int16(0), ""
	for ; code == 0 && last < 1000; last++ {
		code, why = user(fmt.Sprint("u", last))
	}
	last--
	refused(fmt.Sprint("user ", last), code, why)
	code, why = rules(20)
	refused("rules", code, why)
	whileLent(t, s.store, func() {
		code, why := user(fmt.Sprint("u", last))
		refused("a user while the reserve is lent", code, why)
		code, why = rules(20)
		refused("rules while the reserve is lent", code, why)
		r := kmsg.NewPtrCreateTopicsRequest()
		r.Version, r.Topics = 7, []kmsg.CreateTopicsRequestTopic{{Topic: "new", NumPartitions: 1, ReplicationFactor: 1}}
		got := call[*kmsg.CreateTopicsResponse](t, c, r).Topics[0]
		refused("a topic while the reserve is lent", got.ErrorCode, api.OrEmpty(got.ErrorMessage))
	})
	there := func() (users, rules int) {
		return len(s.auth.Users()), len(s.auth.Find(auth.Filter{Principal: new("User:alice"), Type: 1, Pattern: 1,
			Operation: 1, Permission: 1}))
	}
	if users, rules := there(); users != last+2 || rules != 0 || slices.Contains(s.auth.Users(), fmt.Sprint("u", last)) {
		t.Errorf("%d users and %d rules, want %d and none", users, rules, last+2)
	}

	disk.SetCapacity(disk.Used()) // others have taken what a refused change gave back
	for i := range 100 {
		gone := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
		for _, m := range []auth.Mechanism{auth.SHA256, auth.SHA512} {
			gone.Deletions = append(gone.Deletions, kmsg.AlterUserSCRAMCredentialsRequestDeletion{Name: fmt.Sprint("u", i),
				Mechanism: int8(m)})
		}
		if got := call[*kmsg.AlterUserSCRAMCredentialsResponse](t, c, gone).Results[0]; got.ErrorCode != 0 {
			t.Fatalf("user %d cannot be taken back on a full disk: code %d, %s", i, got.ErrorCode, api.OrEmpty(got.ErrorMessage))
		}
	}

	disk.SetCapacity(0)
	if code, why := user(fmt.Sprint("u", last)); code != 0 {
		t.Errorf("a user when there is room: code %d, %s", code, why)
	}
	if code, why := rules(20); code != 0 {
		t.Errorf("rules when there is room: code %d, %s", code, why)
	}
	users, n := there()
	s.stop()
	m, done, err := meta.Open(s.cfg.Store.Dir, disk, clock.Real())
	if err != nil {
		t.Fatal(err)
	}
	defer done.Close()
	if s.auth, err = auth.Open(t.Context(), m); err != nil {
		t.Fatal(err)
	}
	if u, r := there(); u != users || r != n || n != 20 {
		t.Errorf("%d users and %d rules after a restart, %d and %d before", u, r, users, n)
	}
}

// whileLent runs fn at a moment when the blocks that are kept for a full disk are free.
func whileLent(t *testing.T, st *store.Store, fn func()) {
	t.Helper()
	tried := false
	if err := st.Needed(func() error {
		if !tried {
			tried = true
			return syscall.ENOSPC
		}
		fn()
		return nil
	}); err != nil {
		t.Fatalf("the reserve was not lent: %v", err)
	}
}
