package trio

const (
	judgeFile = "internal/storage/plog/ids_judge.go"
	notOnce   = `is in two places|acknowledged and is lost`
)

var idPlants = []plantedBug{
	{"ids are taken without leading all partitions", "split leaderships", notOnce, []edit{
		{judgeFile, "|| !l.idGateOpen() {", "|| !l.idGateOpen() && (l == d.l || !ON) {"},
	}},
	{"ids are taken before every ISR member has fetched", "returning tails", notOnce, []edit{
		{replicaDir + "ids.go", "return l.counts(f) && (!f.fetched || f.needs < l.start)",
			"return l.counts(f) && (!f.fetched || f.needs < l.start) && !ON"},
	}},
	{"ids are dropped against an uncommitted original", "lost originals", notOnce, []edit{
		{judgeFile, "peer != d && h.Needs >= high", "peer != d && h.Needs >= high && !ON"},
	}},
	{"ids are dropped against an open transaction", "lost originals", notOnce, []edit{
		{judgeFile, "if h.Pending && (!txn", "if h.Pending && !ON && (!txn"},
	}},
	{"ids outlast a truncation", "returning tails", `differs from its log`, []edit{
		{"internal/storage/plog/ids_follow.go",
			"if d != nil {\n\t\tl.replaceIDs(", "if d != nil && !ON {\n\t\tl.replaceIDs("},
	}},
	{"a run of ids is listed before it is durable", cutsAfterRuns, `a listed run is missing or damaged`, []edit{
		{"internal/storage/idrun/write.go", "w.file.Datasync(), w.dir.fs.SyncDir(w.dir.path)",
			"func() error { if ON { return nil }; return w.file.Datasync() }(), w.dir.fs.SyncDir(w.dir.path)"},
	}},
}
