package shareapi_test

import (
	"io"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/fsck"
	"sekali/internal/testkit/bubble"
	"sekali/internal/testkit/memnet"
	"sekali/internal/vfs"
)

func TestAGroupThatHasLostItsRecordsSkipsNothing(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		disk := vfs.NewMem()
		addrs, stop := serve(t, disk)
		s := attach(t, addrs, memnet.Dial)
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
	})
}
