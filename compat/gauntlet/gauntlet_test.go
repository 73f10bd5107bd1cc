package main

import (
	"errors"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// TestClientPage: the table of docs/clients.md has a line for each row that lacks something, and no other.
func TestClientPage(t *testing.T) {
	page, err := os.ReadFile("../../docs/clients.md")
	if err != nil {
		t.Fatal(err)
	}

	lacks := map[string]*lack{}
	for _, r := range rows() {
		if r.lacks != nil {
			lacks[r.name] = r.lacks
		}
	}

	fourCells := regexp.MustCompile(`(?m)^\| .+ \| (.+) \| (.+) \| (.+) \|$`)
	table, _, _ := strings.Cut(string(page[fourCells.FindIndex(page)[0]:]), "\n\n") // a later one has the pauses
	for _, line := range fourCells.FindAllStringSubmatch(table, -1)[1:] {           // after the heading
		need, harm, name := line[1], line[2], strings.Trim(line[3], "`")
		switch l := lacks[name]; {
		case l == nil:
			t.Errorf("no row checks the line %s", line[0])
		case !strings.Contains(need, "`"+l.need+"`"):
			t.Errorf("%s lacks %q, but the page says %q", name, l.need, need)
		case !strings.Contains(harm, l.harm.Error()):
			t.Errorf("%s expects that %v, but the page says %q", name, l.harm, harm)
		}
		delete(lacks, name)
	}

	for name := range lacks {
		t.Errorf("the page has no line for %s", name)
	}
}

func TestVerdict(t *testing.T) {
	first, second := payment{"p1", "ana", 1}, payment{"p2", "ana", 2}
	exact := slices.Concat(second.entries(), first.entries())

	for name, c := range map[string]struct {
		booked []payment
		want   error
	}{
		"exact":          {exact, nil},
		"lost":           {second.entries(), errLost},
		"no credit":      {exact[:3], errLost},
		"doubled":        {slices.Concat(exact, first.entries()), errDoubled},
		"another amount": {slices.Concat(exact, []payment{{"p2", "ana", -3}}), errUnowed},
	} {
		l := newLedger()
		l.owe(first, second)
		for _, p := range c.booked {
			l.add(&kgo.Record{Value: p.encode()})
		}

		if got := l.verdict(); !errors.Is(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestBank(t *testing.T) {
	p, other := payment{"p1", "ana", 1}, payment{"p1", "ana", 2}
	type call struct {
		trouble trouble
		key     string
		payment payment
		status  int
	}
	charged := call{trouble{}, "a", p, http.StatusOK}
	declined := call{trouble{declined: p.ID}, "b", p, http.StatusPaymentRequired}
	broken := call{trouble{broken: p.ID}, "b", p, http.StatusInternalServerError}

	for name, c := range map[string]struct {
		calls []call
		want  error
	}{
		"one key twice":           {[]call{charged, charged}, nil},
		"new key after a decline": {[]call{declined, charged}, nil},
		"old key after a decline": {[]call{declined, {trouble{}, "b", p, http.StatusPaymentRequired}}, errUncharged},
		"new key after an error":  {[]call{broken, charged}, errChargedTwice},
		"down":                    {[]call{{trouble{down: true}, "a", p, http.StatusServiceUnavailable}}, errUncharged},
		"another body":            {[]call{charged, {trouble{}, "a", other, http.StatusUnprocessableEntity}}, errKeyReused},
		"another amount":          {[]call{charged, {trouble{}, "b", other, http.StatusOK}}, errChargedUnowed},
	} {
		b := newBank()
		for i, call := range c.calls {
			b.suffer(call.trouble)
			if got := b.decide(call.key, string(call.payment.encode()), call.payment); got != call.status {
				t.Errorf("%s: call %d gets %d, want %d", name, i, got, call.status)
			}
		}

		if got := b.verdict([]payment{p}); !errors.Is(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

// TestSharedScripts: each example must stand alone, so it has its own copy of these. The rows run Python's.
func TestSharedScripts(t *testing.T) {
	read := func(folder, script string) string {
		text, err := os.ReadFile("../../examples/" + folder + "/" + script)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}

	for script, folders := range map[string][]string{
		"send-back.sh": {"spring", "javascript", "go"},
		"topics.sh":    {"spring"},
	} {
		for _, folder := range folders {
			if read(folder, script) != read("python", script) {
				t.Errorf("%s/%s differs from Python's", folder, script)
			}
		}
	}
}
