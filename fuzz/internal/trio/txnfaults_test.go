package trio

const (
	fenceFile  = "internal/engine/fence.go"
	notAtomic  = `is not atomic|has not asked for that`
	hangs      = `a transaction hangs|` + notAtomic // the producer's next marker may end it
	noCause    = `neither fenced nor timed out`
	forgetting = hangs + `|` + noCause + `|processed twice|processor's`
)

var txnPlants = []plantedBug{
	{"I8 lets a late offset join the next transaction", "late markers", `joins a later transaction`, []edit{
		{"pidmap/map.go", "continues := b.Guard == 0 &&", "continues := (ON || b.Guard == 0) &&"},
	}},
	{"R10 appends without a verification", "late markers", hangs, []edit{
		{"internal/engine/append.go", "if !add && e.verifyOff.Load() {", "if !add && (ON || e.verifyOff.Load()) {"},
	}},
	{"R10 appends before the registration is committed", "stranded journals", forgetting, []edit{
		{"coord/register.go", "s.add(in, a, nothing, func(", `if ON {
				s.add(in, a, func(*kerr.Error) { if a.close() { done(Registration{Offset: e.offset}) } }, nothing)
				return
			}
			s.add(in, a, nothing, func(`},
	}},
	{"R11 writes a late marker", "late markers", notAtomic, []edit{
		{fenceFile, "\tcase prepare < p.prepare ||", "case ON:\ncase prepare < p.prepare ||"},
	}},
	{"R11 writes a marker under another leader epoch", "late markers for a new leader", notAtomic, []edit{
		{fenceFile, "if f == nil || f.epoch != epoch {", `if ON && f != nil { epoch = f.epoch }
			if f == nil || f.epoch != epoch {`},
	}},
	{"R11 admits a verification from before the marker", "stray batches for an unaware coordinator", hangs, []edit{
		{fenceFile, "if offset <= p.prepare {", "if offset <= p.prepare && !ON {"},
	}},
	{"R11 responds before the marker is committed", "deaths amid markers", hangs, []edit{
		{fenceFile, "f.log.AfterCommitted(epoch, p.until,", "if ON { p.until = 0 }\nf.log.AfterCommitted(epoch, p.until,"},
	}},
	{"R11 lets a partition off when its leader has changed", "late markers for a new leader", hangs, []edit{
		{"internal/cluster/txnroute/serve.go", "case err == nil:",
			"case err == nil || ON && errors.Is(err, plog.ErrDeposed):"},
	}},
	{"R12 loads transactions up to a stale high watermark", "deaths amid markers", forgetting, []edit{
		{"internal/engine/cluster.go", "l.AfterCommitted(epoch, l.Role().Start,", `start := l.Role().Start
			if ON && tp.Topic == TxnTopic { start = 0 }
			l.AfterCommitted(epoch, start,`},
	}},
	{"R12 ends a transaction from memory without a confirm round", "unaware coordinators", forgetting, []edit{
		{"coord/term.go", "if s.term == nil {\n\t\trespond()", "if s.term == nil || ON {\nrespond()"},
	}},
}
