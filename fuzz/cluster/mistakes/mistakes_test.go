package main

import (
	"fmt"
	"math"
	"os"
	"slices"
	"strings"
	"testing"

	"sekali/fuzz/internal/campaign"
	"sekali/fuzz/internal/workload"
)

func TestSeedsRepeatAndCoverEveryMistake(t *testing.T) {
	covered := map[string]bool{}
	for seed := range uint64(campaign.Rounds) {
		p := newPlan(seed + 1)
		if covered[row(p.kind, p.nodes)], covered[p.kind.name+p.variant] = true, true; p != newPlan(seed+1) {
			t.Errorf("seed %d has two plans", seed+1)
		}
	}
	for _, k := range kinds {
		for _, nodes := range k.nodes {
			if !covered[row(k, nodes)] {
				t.Errorf("no seed has %s", row(k, nodes))
			}
		}
		for _, variant := range k.variants {
			if !covered[k.name+variant] {
				t.Errorf("no seed has %s, %s", k.name, variant)
			}
		}
	}
}

func TestOverlayFitsTheClock(t *testing.T) {
	source, err := os.ReadFile("../../../internal/clock/clock.go")
	if err != nil {
		t.Fatal(err)
	}
	if got, err := shifted(string(source)); err != nil || strings.Count(got, "Shift()") != 2 {
		t.Errorf("%v:\n%s", err, got)
	}
}

var messages = []struct{ text, want string }{
	{"sekali 0.3.0 is ready on 127.0.0.1:9092", "[]"},
	{"start it. If it is lost, accept that with `sekali cluster elect --unclean TOPIC`",
		"[sekali cluster elect --unclean TOPIC]"},
	{"was not claimed since a restore: run 'sekali tier claim'", "[sekali tier claim]"},
	{"/d holds what the daemon had; start it by: sekali serve --data /d --set a.b=c",
		"[sekali serve --data /d --set a.b=c]"},
	{"it has members; see: sekali group describe q. Then try again", "[sekali group describe q]"},
	{"accept it with `sekali config set a=1`; to see more, run: sekali config list a (and 2 more of this kind)",
		"[sekali config list a]"},
	{`time=1 level=WARN msg="it \"failed\"" help="sekali tier status" more=1`, "[sekali tier status]"},
	{`time=1 msg="or: sekali config set a=1" help="run: sekali topic trim t -p 0"`, "[sekali topic trim t -p 0]"},
	{"do this:\n  sekali cluster remove 2\nand then run `sekali cluster spread`",
		"[sekali cluster remove 2 sekali cluster spread]"},
}

func TestCommandsIn(t *testing.T) {
	for _, m := range messages {
		if got := fmt.Sprint(commandsIn(m.text)); got != m.want {
			t.Errorf("%q: got %s, want %s", m.text, got, m.want)
		}
	}
	if got := split(`restore 'a b' x='it'\''s'`); !slices.Equal(got, command{"restore", "a b", "x=it's"}) {
		t.Errorf("got %q", got)
	}
}

func TestRangesIn(t *testing.T) {
	got := rangesIn("offsets 1 to 2\nthis goes: pay-ins-12  offsets 5 to 9, 3 KiB; t-0: offsets 7 to the end\nu-1 stays")
	want := []workload.Range{{Topic: "pay-ins", Partition: 12, First: 5, Last: 9},
		{Topic: "t", First: 7, Last: math.MaxInt64}}
	if !slices.Equal(got, want) {
		t.Errorf("got %v", got)
	}
}

func TestOperatorConfirmsOnlyWhatItsResolveAllows(t *testing.T) {
	const (
		harmless = "Nothing goes. Add --execute."
		costly   = "t-0 offsets 1 to 5 go. Add --execute."
		refusal  = "t-0 offsets 1 to 5 go, unless you give --accept-data-loss; run: sekali restore u DIR"
	)
	for _, c := range []struct {
		out     string
		how     resolve
		accepts bool
		want    string
		excused int
	}{
		{harmless, asPrinted, false, "[]", 0},
		{harmless, cautious, false, "[sekali tier claim --execute]", 0},
		{costly, cautious, true, "[]", 0},
		{costly, reckless, false, "[sekali tier claim --execute]", 1},
		{refusal, cautious, true, "[sekali restore u DIR]", 0},
		{refusal, reckless, false, "[sekali restore u DIR]", 0},
		{refusal, reckless, true, "[sekali tier claim --accept-data-loss]", 1},
	} {
		next, excused := answer(command{"tier", "claim"}, c.out, c.how, c.accepts)
		if fmt.Sprint(next) != c.want || len(excused) != c.excused {
			t.Errorf("%+v: got %v and %v", c, next, excused)
		}
	}
}

func TestCommandsStayInTheRound(t *testing.T) {
	for arg, want := range map[string]bool{
		"/r/a": false, "url=file:///r/bucket": false, "orders": false, "/rest": true, "/r/../etc": true, "a=/etc": true,
	} {
		if leaves(command{"check", arg}, "/r") != want {
			t.Errorf("%s: leaves is not %v", arg, want)
		}
	}
}

func TestAlertsOfTheManualFire(t *testing.T) {
	alerts, err := readAlerts("../../../docs/alerts.yml")
	if err != nil {
		t.Fatal(err)
	}
	const quiet = "# HELP sekali_tier_read_only 1\nsekali_tier_read_only 0\nsekali_topics{a=\"b c\"} 7\n"
	if got := firing(alerts, quiet); got != "" {
		t.Errorf("a sound node fires %q", got)
	}
	if got := commandsIn(firing(alerts, quiet+"sekali_tier_read_only 1\n")); len(got) == 0 || !got[0].is("tier") {
		t.Errorf("a node without its claim is advised %v", got)
	}
}

func FuzzAdvice(f *testing.F) {
	for _, m := range messages {
		f.Add(m.text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		firing(nil, text)
		next, _ := answer(command{"restore"}, text, reckless, true)
		for _, c := range append(next, commandsIn(text)...) {
			if len(c) == 0 {
				t.Errorf("%q advises an empty command", text)
			}
		}
	})
}

func TestNewestBackup(t *testing.T) {
	bucket := t.TempDir()
	for _, name := range []string{"3-1798672080943", "17-1798672088496", "16-1798672088358"} {
		if err := os.MkdirAll(bucket+"/backups/"+name+"/sekali.backup", 0o700); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := newestBackup(bucket); err != nil || got != "17-1798672088496" {
		t.Errorf("%s, %v", got, err)
	}
}
