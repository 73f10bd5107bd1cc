package trio

var evidencePlants = []plantedBug{
	{"R18 takes the absence of a topic for its deletion", "forgotten topics", `without evidence`, []edit{
		{"internal/storage/store/evidence.go", "return m.Dropped == nil ||", "return ON || m.Dropped == nil ||"},
	}},
	{"R18 leaves no tombstone", "deletions while a node is down", `finds no evidence`, []edit{
		{"internal/cluster/tombstones.go", "return ok\n", "return ok && !ON\n"},
	}},
}
