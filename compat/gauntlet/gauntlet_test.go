package main

import (
	"errors"
	"os"
	"regexp"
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
	for _, line := range fourCells.FindAllStringSubmatch(string(page), -1)[1:] { // after the heading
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

	for name, c := range map[string]struct {
		booked []payment
		want   error
	}{
		"exact":          {[]payment{second, first}, nil},
		"lost":           {[]payment{second}, errLost},
		"doubled":        {[]payment{first, second, first}, errDoubled},
		"another amount": {[]payment{first, second, {"p2", "ana", 3}}, errUnowed},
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
