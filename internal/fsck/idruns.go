package fsck

import (
	"errors"
	"slices"
	"strings"

	"sekali/internal/storage/idmap"
	"sekali/internal/storage/idrun"
)

// checkIDRuns reads the runs that the newest id file lists, a few pages at a time.
func (p *partCheck) checkIDRuns(newest *idmap.File) {
	for _, info := range newest.Listed {
		p.checkIDRun(info, idmap.Name(newest.End))
	}
	if p.fix != nil && p.fix.badIDs { // the file that lists the others may be the damaged one
		return
	}

	for _, number := range p.idRuns {
		listed := slices.ContainsFunc(newest.Listed, func(info idmap.RunInfo) bool { return info.Number == number })
		if !listed {
			p.note(idmap.RunName(number), ruleFiles, "a run of message ids that is unfinished or replaced",
				"the daemon removes it")
		}
	}
}

func (p *partCheck) checkIDRun(info idmap.RunInfo, listedIn string) {
	name := idmap.RunName(info.Number)
	if !slices.Contains(p.idRuns, info.Number) {
		p.flawedIDs(name, "it is missing, although "+listedIn+" lists it")
		return
	}

	run, err := idrun.Open(p.k.fs, p.dir, info)
	if err == nil {
		err = run.Verify()
		run.Close()
	}

	// A repair would have the whole window read from the log, which is out of proportion for a filter.
	switch {
	case errors.Is(err, idrun.ErrFilter):
		p.note(name, ruleFormat, idRunFlaw(err), "no id is lost: the daemon writes the run anew from its pages")
	case err != nil:
		p.flawedIDs(name, idRunFlaw(err))
	}
}

func idRunFlaw(err error) string { return strings.ReplaceAll(err.Error(), "idrun: ", "") }

// idRun shows the header of a run, and its ids if records are wanted. It holds only a few pages at a time.
func (d *dumper) idRun() error {
	run, err := idrun.OpenFile(d.fs, d.name)
	if err != nil {
		return d.idRunError(err)
	}
	defer run.Close()

	info := run.Info()
	err = d.line(field{"run", info.Number}, field{"ids", info.IDs}, field{"pages", info.Pages},
		field{"lowest_offset", info.Low}, field{"highest_offset", info.High})
	if err == nil && d.records {
		err = run.Each(d.id)
	}
	if err == nil {
		err = run.Verify()
	}
	return d.idRunError(err)
}

// idRunError makes a *DamageError of damage. Its text names the page or line.
func (d *dumper) idRunError(err error) error {
	if errors.Is(err, idrun.ErrDamaged) || errors.Is(err, idrun.ErrFilter) {
		return d.damage(0, idRunFlaw(err))
	}
	return err
}

// listedRun shows what an id file says of a run.
func (d *dumper) listedRun(info idmap.RunInfo) error {
	return d.line(field{"file", idmap.RunName(info.Number)}, field{"ids", info.IDs}, field{"bytes", idrun.Bytes(info)},
		field{"lowest_offset", info.Low}, field{"highest_offset", info.High})
}

// idMark shows when some of the ids in runs were settled.
func (d *dumper) idMark(m idmap.Mark) error {
	return d.line(field{"mark", m.Serial}, field{"settled_timestamp", m.Ms()}, field{"guessed", m.Guessed},
		field{"ids", m.Count}, field{"lowest_offset", m.Low}, field{"highest_offset", m.High})
}
