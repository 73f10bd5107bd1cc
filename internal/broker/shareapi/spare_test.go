package shareapi_test

import (
	"io"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali"
	"sekali/internal/fsck"
	"sekali/internal/vfs"
	"sekali/sekalitest"
)

func TestAGroupThatHasLostItsRecordsSkipsNothing(t *testing.T) {
	t.Parallel()
	disk := vfs.NewMem()
	addrs, stop := serve(t, disk)
	s := attach(t, addrs)
	s.configure("share.auto.offset.reset", "latest")
	s.expect(s.worker("a").poll(), "")
	s.put(0, 3)
	stop()

	s.must(vfs.RemoveAll(disk, "/data/__consumer_offsets-0"))
	o := fsck.Options{FS: disk, Dir: "/data"}
	report, err := fsck.Check(o)
	s.must(err)
	_, err = fsck.Repair(o, report, io.Discard, func() bool { return true })
	s.must(err)
	s.addrs, _ = serve(t, disk)
	s.expect(s.progress(), "")
	s.expect(ask[*kmsg.ShareGroupDescribeResponse](s, 1,
		&kmsg.ShareGroupDescribeRequest{Version: 1, GroupIDs: []string{"g"}}).Groups[0].GroupState, "Empty")
	s.expect(s.worker("a").poll(), "0-2:1")

	_, err = s.admin().DeleteGroup(t.Context(), "g")
	s.must(err)
	s.expect(s.worker("b").poll()+s.progress(), "start 3 lag 0")
}

func TestEveryNodeDescribesTheDefaultsOfTake(t *testing.T) {
	s := start(t, sekalitest.Nodes(3))
	awaitDefaults := func(want string) {
		for node := range int32(3) {
			s.await(want, func() string {
				got := ask[*kmsg.DescribeConfigsResponse](s, node+1, &kmsg.DescribeConfigsRequest{Version: 4,
					Resources: []kmsg.DescribeConfigsRequestResource{{
						ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "taken",
						ConfigNames: []string{"share.auto.offset.reset", "share.isolation.level"}}}}).Resources[0].Configs
				return *got[0].Value + " " + *got[1].Value
			})
		}
	}
	s.put(0, 1)
	jobs, err := s.DB().Take(t.Context(), "taken", "t", sekali.TakeOptions{Wait: time.Minute})
	s.must(err)
	s.must(s.DB().Accept(t.Context(), jobs[0].Receipt))
	awaitDefaults("earliest read_committed")
	_, err = s.admin().DeleteGroup(t.Context(), "taken")
	s.must(err)
	awaitDefaults("latest read_uncommitted")
}
