package fsck

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"sekali/internal/testkit"
	"sekali/internal/vfs"
)

// Outcomes of a damage, from the mildest on.
const (
	outNothing  = "no effect: the bytes mean nothing, or are made anew"
	outRepaired = "repaired, and said"
	outTold     = "something is gone, and said; of a log the repair gives up no more"
	outRead     = "damage inside stored batches, found by who reads them"
	outOffline  = "that partition offline; the repair brings it back"
	outRefused  = "start refused; the repair lets it start"
	outSilent   = "SILENT LOSS"
	outCrash    = "NO WAY BACK"
)

var (
	outcomes = []string{outNothing, outRepaired, outTold, outRead, outOffline, outRefused, outSilent, outCrash}
	short    = map[string]string{outNothing: ".", outRepaired: "r", outTold: "g", outRead: "d",
		outOffline: "o", outRefused: "x", outSilent: "S", outCrash: "N"}
)

// rise makes an outcome worse, never milder.
func (r *row) rise(outcome, why string) {
	if slices.Index(outcomes, outcome) > slices.Index(outcomes, r.outcome) {
		r.outcome = outcome
	}
	r.why += "\n    " + outcome + ": " + why
}

// judge damages the directory, starts it twice, and holds what it tells against what it told before the damage.
func (s *story) judge(r *row) {
	all := maps.Clone(r.im.files)
	if all[r.file] = r.is; r.is == nil {
		delete(all, r.file)
	}
	m := laidOut(s.t, all, dirsOf(r.im.files)...)
	r.outcome = outNothing
	var loud []string // what an operator is to read, of both starts
	for i, x := range s.twice(r.im, m) {
		if x.refused != nil {
			r.refused(x.refused)
			continue
		}
		for line := range strings.Lines(x.log) {
			if !strings.Contains(line, "level=INFO") || strings.Contains(line, "leftover") {
				loud = append(loud, strings.TrimSpace(line))
			}
		}
		if len(loud) > 0 {
			r.rise(outRepaired, strings.Join(loud, "\n        "))
		}
		for _, name := range r.im.want[i].facts.differ(x.facts) {
			is, was := x.facts[name], r.im.want[i].facts[name]
			r.rise(r.blame(name, is, loud), fmt.Sprintf("start %d, %s: %.80q, was %.80q", i+1, name, is, was))
		}
	}
	switch r.outcome {
	case outTold:
		if r.kind == ".log" {
			s.mend(r, m)
		}
	case outRead, outOffline, outRefused:
		s.mend(r, m)
	}
}

// refused takes a refusal that names the file or what to do.
func (r *row) refused(err error) {
	if text := err.Error(); strings.Contains(text, "--repair") || strings.Contains(text, "without the file") {
		r.rise(outRefused, text)
		return
	}
	r.rise(outCrash, "a refusal without help: "+err.Error())
}

// blame finds out whether anybody was told why a fact has changed.
func (r *row) blame(name, is string, loud []string) string {
	topic, _, _ := strings.Cut(name, " ")
	switch topic {
	case "group":
		topic = "__consumer_offsets"
	case "id":
		topic = "__transaction_state"
	}
	says := func(words ...string) bool {
		return slices.ContainsFunc(loud, func(line string) bool {
			return !slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(line, w) })
		})
	}
	switch {
	case says("partition offline", "topic="+topic+" ", "path=", "sekali check --repair"),
		says("partition offline", "topic="+topic+" ", "path=", "from a copy"),
		says("replay of "+topic+"-0 at offset", "sekali check --repair"): // its log serves, the coordinator does not
		return outOffline
	case r.kind == ".log" && strings.Contains(r.file, "/"+topic+"-0/") &&
		(strings.Contains(is, errUnreadable) || strings.Contains(name, "time")):
		return outRead
	case says("topic=" + topic + " "), says(r.file):
		return outTold
	}
	return outSilent
}

// mend repairs what a start complained of, and starts again: everybody can write, nothing is read that was not there,
// and nothing is gone that was sound.
func (s *story) mend(r *row, m *vfs.Mem) {
	plan, err := repairAll(s, m)
	if err != nil {
		r.rise(outCrash, err.Error())
		return
	}
	if plan == "" { // the partition's directory, say, is there no more: only a copy helps
		return
	}
	x := s.twice(r.im, m)[0]
	if x.refused != nil {
		r.rise(outCrash, "after the repair: "+x.refused.Error()+plan)
		return
	}
	want := r.im.want[0].facts
	for _, topic := range damagedTopics {
		if name := topic + " new record"; x.facts[name] != want[name] {
			r.rise(outCrash, "after the repair: "+topic+": "+x.facts[name]+plan)
		}
		for line := range strings.SplitSeq(x.facts[topic+" records"], "\n") {
			if line != "" && !strings.HasSuffix(line, "new=one") && !s.stored[topic+line] {
				r.rise(outCrash, fmt.Sprintf("after the repair: %s: %.80q%s", topic, line, plan))
			}
		}
		if line := r.wasted(s.t, topic, want[topic+" records"], x.facts[topic+" records"]); line != "" {
			r.rise(outCrash, fmt.Sprintf("the repair has given up %s: %.80q%s", topic, line, plan))
		}
	}
}

// wasted is a record that a repair has given up though it was not damaged; "": none. It is known of one changed bit in
// a log, which costs its batch at the most.
func (r *row) wasted(t testing.TB, topic, want, got string) string {
	if r.how != damageFlip || r.kind != ".log" || !strings.HasPrefix(r.file, homeDir+"/"+topic+"-") {
		return ""
	}
	was, at := r.im.files[r.file], 0
	for was[at] == r.is[at] {
		at++
	}
	all := batchesOf(t, testkit.Written(was))
	hit := slices.IndexFunc(all, func(b framed) bool { return at < b.pos+len(b.v) })
	there := map[string]bool{}
	for line := range strings.SplitSeq(got, "\n") {
		there[line] = true
	}
	for line := range strings.SplitSeq(want, "\n") {
		var offset int64
		if _, err := fmt.Sscan(line, &offset); err == nil && !there[line] && !strings.HasSuffix(line, "new=one") &&
			(hit < 0 || offset < all[hit].v.BaseOffset() || offset > all[hit].v.LastOffset()) {
			return line
		}
	}
	return ""
}

// repairAll does what sekali check --repair would, called as long as it has something to do.
func repairAll(s *story, m *vfs.Mem) (plan string, err error) {
	var said strings.Builder
	for range 3 {
		rep := checkHome(s.t, m)
		if rep.fix != nil || len(rep.plans()) > 0 {
			err = rep.ring.settle(m, homeDir, rep.plans())
		}
		if rep.fix != nil {
			rep.fix.describe(&said)
			err = errors.Join(err, rep.fix.apply(m))
		}
		for _, x := range rep.plans() {
			x.describe(&said)
			err = errors.Join(err, x.apply(m, homeDir))
		}
		if err != nil {
			return "", fmt.Errorf("%w%s", err, said.String())
		}
	}
	return said.String(), nil
}
