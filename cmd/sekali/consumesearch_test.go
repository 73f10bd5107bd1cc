package main

import (
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
)

func TestConsumeSearches(t *testing.T) {
	x := withDaemon(t)
	x.must("topic", "create", "t", "copy", "--dedup", "1h")
	x.feeds("a:one\nb:two\nc:th\x1bree\n", exitOK, "produce t --key-separator : --id-from-key")
	x.prints(`consume t copy --key b -f %t/%p/%o/%k/%v/%S/%h/%x\n`, "t/0/1/b/two/3/message-id=b/none")
	x.prints(`consume t --grep ^t\w{1,2}$ -f %k{%v}`, "b{two}")
	x.prints(`consume t --until 2`, "one two")
	x.prints(`consume t --until -1h`, "")
	x.prints(`consume t --grep o --from -2 -f %v\n`, "two")
	x.prints(`consume t -e -f %k\n`, "a b c")
	x.feeds("", exitOK, "consume t --id b", "1 found in 3 of 3 offsets")
	x.feeds(x.must("consume", "t", "--id", "b", "--json"), exitOK, "produce copy --json")
	if got := x.must("consume", "t", "--text", "ree"); !strings.Contains(got, "\tnone\tc\tth\\x1bree") {
		t.Errorf("the hit is %q", got)
	}

	_, said := x.feed("", "consume", "t", "--header", "message-id", "-n", "1")
	rest := `consume t --header message-id -f %k\n ` + regexp.MustCompile(`--continue \S+`).FindString(said)
	x.prints(rest, "b c")
	below := kadm.Offsets{}
	below.AddOffset("t", 0, 2, -1)
	_, err := kadm.NewClient(x.client()).DeleteRecords(t.Context(), below)
	ok(t, err)
	x.feeds("", 1, rest, "offsets 1 to 1: the records were deleted", "incomplete: 2 found")

	x.feeds("", exitUsage, "consume t --key=", "--key is empty")
	for _, bad := range []string{
		"--grep (", "--until noon", "--format %q", "--group g --key a", "--header =x",
		"--key a --key b", "--id a --id b", "--text a --text b", "--grep a --grep b", "--format %v{hex} -e",
	} {
		x.feeds("", exitUsage, "consume t "+bad, strings.Fields(bad)[0])
	}
}
