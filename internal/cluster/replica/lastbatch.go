package replica

import (
	"sekali/internal/cluster/peer"
	"sekali/internal/storage/plog"
)

// withLastBatch describes a follower's last batch in its request, unless that is known to be committed. Neither a
// checksum nor a later batch vouches for its leader epoch.
func withLastBatch(log *plog.Log, req peer.Follow) peer.Follow {
	if req.High >= req.End {
		return req
	}
	if id, ok := plog.IdentifyBatch(log, req.End-1, false); ok && id.Next == req.End {
		req.LastSpan, req.LastCRC = id.Next-id.First, int32(id.CRC)
		req.PriorEpoch = log.EpochAt(id.First - 1)
	}
	return req
}

// lastBatchOf returns Vouched and LastBase of a peer.Position for a part of a log.
func lastBatchOf(log *plog.Log, part peer.EpochEnd) (vouched int32, base int64) {
	if id, ok := plog.IdentifyBatch(log, part.End-1, false); ok && id.Next == part.End {
		return log.EpochAt(id.First - 1), id.First
	}
	return part.Epoch, part.End - 1
}

// checkPrefix is the prefix test (R1): by epochs, and then by the last batch if the request describes it.
func checkPrefix(log *plog.Log, req peer.Follow) (plog.Prefix, error) {
	prefix, err := log.CheckPrefix(req.Epoch, req.End, req.LastEpoch, req.High)
	if err == nil && !prefix.Seed && !prefix.Diverged && req.LastSpan > 0 && lastBatchDiffers(log, req) {
		prefix = plog.Prefix{Diverged: true, Epoch: req.LastEpoch, End: req.End - req.LastSpan}
	}
	return prefix, err
}

// lastBatchDiffers reports whether the follower's last batch is surely not the leader's. It compares with its own batch
// unverified first, and verifies that batch before it reports a difference.
func lastBatchDiffers(log *plog.Log, req peer.Follow) bool {
	theirs := plog.BatchIdentity{First: req.End - req.LastSpan, Next: req.End, CRC: uint32(req.LastCRC)}

	// A producer's retry can put the same batch at the same offset of two histories.
	samePast := theirs.First <= max(req.High, log.DenseFrom()) || log.EpochAt(theirs.First-1) == req.PriorEpoch
	if own, _ := plog.IdentifyBatch(log, req.End-1, false); own == theirs && samePast {
		return false
	}

	own, sound := plog.IdentifyBatch(log, req.End-1, true) // a damaged batch must not cost a follower the good one
	if !sound {
		return false
	}
	if own.CRC != theirs.CRC || !samePast {
		return true
	}
	return own != theirs && followsOn(log, own)
}

// followsOn reports whether the batch before confirms the first offset of a batch, which its checksum does not cover.
func followsOn(log *plog.Log, id plog.BatchIdentity) bool {
	before, ok := plog.IdentifyBatch(log, id.First-1, false)
	confirmed := ok && before.Next == id.First
	return id.First <= log.DenseFrom() || confirmed
}
