package sim

const notOnce = `is in two places|acknowledged and is lost`

func init() {
	plants = append(plants, plant{
		name:  "ids are dropped against an open transaction",
		edits: []edit{{"internal/storage/plog/ids_judge.go", "(!txn || h.Producer != own)", "(txn || !ON) && @"}},
		finds: notOnce, seeds: 200, txns: true,
	}, plant{
		name:  "ids are dropped against an unflushed original",
		edits: []edit{{"internal/storage/plog/ids_judge.go", "h.Needs >= high", "(@ && !ON)"}},
		finds: notOnce + `|before its original is flushed`, seeds: 1000, txns: true,
	}, plant{
		name: "ids do not hold back retention",
		edits: []edit{{
			"internal/storage/plog/ids.go",
			"return min(offset, max(d.floor.Load(), l.lim.start.Load()))", "if ON { return offset }\n@",
		}},
		finds: notOnce + `|differs from its log`, seeds: 400, txns: true,
	}, plant{
		name: "a run of ids is listed before it is durable",
		edits: []edit{{
			"internal/storage/idrun/write.go",
			"err = errors.Join(w.file.Datasync(), w.dir.fs.SyncDir(w.dir.path))", "if !ON { @ }",
		}},
		finds: `a listed run is missing or damaged`, seeds: 20, txns: true,
	})
}
