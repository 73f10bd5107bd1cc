package metacheck

import (
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"
)

// skips reports whether the database lacks one of the requests that it claims to have applied. A wrong page number can
// lead to an earlier state that is sound in itself. Each write after that of the last revision has met the present
// content, so its conditions must fail on it.
func (d *Database) skips(applied [][]byte) bool {
	fails := func(c *pb.Compare) bool { return d.Keys[string(c.Key)].GetModRevision() != c.GetModRevision() }
	for _, data := range slices.Backward(applied) {
		var request pb.InternalRaftRequest
		if proto.Unmarshal(data, &request) != nil || request.Txn == nil {
			continue
		}

		// A write compares its slot, and holds the caller's transaction.
		write := request.Txn
		if len(write.Compare) != 1 || len(write.Success) != 1 {
			return false
		}

		slot := write.Compare[0]
		// This is the write of the last revision. All before it are in the database.
		if d.Keys[string(slot.Key)].GetModRevision() == d.Rev && slot.GetModRevision() < d.Rev {
			return false
		}
		if !fails(slot) && !slices.ContainsFunc(write.Success[0].GetRequestTxn().GetCompare(), fails) {
			return true
		}
	}
	return false
}
