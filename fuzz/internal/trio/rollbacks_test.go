package trio

var rollbackPlants = []plantedBug{
	{"R15 elects an unproven copy", "restored snapshots", changed, []edit{
		{"internal/cluster/partition.go", "&& !e.proven(e.v, id) {", "&& !e.proven(e.v, id) && !ON {"},
	}},
	{"R15 elects the lesser of two copies", "restored snapshots", changed, []edit{
		{"internal/cluster/compare.go", "top := slices.MaxFunc(ids, o.order)", `top := slices.MaxFunc(ids, o.order)
			if ON { top = slices.MinFunc(ids, o.order) }`},
	}},
	{"R21 compares two suspect copies alone", "flushes ignored by two disks", changed, []edit{
		{"internal/cluster/proof.go", "&& (shortened ||", "&& !ON && (shortened ||"},
	}},
	{"R21 ignores the receipts", "flushes ignored by two disks", changed, []edit{
		{replicaDir + "proof.go", ":= m.cfg.Receipts.Misses", ":= !ON && m.cfg.Receipts.Misses"},
	}},
	{"R16 has a member truncate before the history is stored", "restored tails", `before its history`, []edit{
		{replicaDir + "proof.go", "waits := l.verifies &&", "waits := !ON && l.verifies &&"},
	}},
}
