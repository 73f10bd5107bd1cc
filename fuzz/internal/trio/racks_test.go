package trio

const misleadsReader = `transaction .* a reader of follower`

var rackPlants = []plantedBug{
	{"R22 shows a follower's uncommitted tail", "unaware leaders", changed + `|on one disk`, []edit{
		{replicaDir + "follow.go", "p.log.Commit(b.Epoch, b.High)", `if ON && p.follow.offers { b.High = b.Next }
			p.log.Commit(b.Epoch, b.High)`},
	}},
	{"R22 shows an open transaction at a follower", "late markers", misleadsReader, []edit{
		{"internal/storage/plog/read.go",
			"out.Start, out.Stable, out.High = start,", `if ON && l.Role().Follower { stable = high }
			out.Start, out.Stable, out.High = start,`},
	}},
	{"R22 lists no aborted transactions at a follower", "kills", misleadsReader, []edit{
		{"internal/storage/plog/read.go",
			"in.Committed && out.Size > 0 {", "in.Committed && out.Size > 0 && !(ON && l.Role().Follower) {"},
	}},
	{"R22 lets a follower reset an offset", "kills", `makes a reader reset`, []edit{
		{"internal/node/reads.go", "if no == nil && !c.fits(log) {", `if no == nil && !c.fits(log) {
			if ON { return nil, -1, kerr.OffsetOutOfRange }`},
	}},
	{"R22 serves outside the ISR", "slow disks", `although it is not in sync`, []edit{
		{"internal/cluster/reads.go", "v.Proven(p, id)", "(ON || v.Proven(p, id))"},
	}},
}
