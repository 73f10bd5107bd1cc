package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"sekali/internal/mirror/status"
	"sekali/internal/mirror/target"
	"sekali/internal/testkit"
	"sekali/internal/testkit/slow"
	"sekali/sekalitest"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

func wantParts(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("want %q in:\n%s", part, text)
		}
	}
}

func webPage(t *testing.T, url string) string {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	ok(t, err)
	req.Close = true
	resp, err := http.DefaultClient.Do(req)
	ok(t, err)
	defer func() { _ = resp.Body.Close() }()
	body, err := io.ReadAll(resp.Body)
	ok(t, err)
	return string(body)
}

func toolsOf(t *testing.T, b *sekalitest.Broker) *tools {
	return &tools{t, &daemon{addr: strings.Join(b.Addrs(), ",")}}
}

// startStandby starts three daemons, and returns the URL of their page of mirrors. An embedded node has no such page.
func startStandby(t *testing.T) (tgt *tools, console string) {
	nodes, _ := threeNodes(t)
	nodes[0].words = append(nodes[0].words, "--http", "127.0.0.1:0")
	for _, n := range nodes {
		n.start()
	}
	var addrs []string
	for i, n := range nodes {
		n.says(fmt.Sprintf("node %d of 3)", i+1))
		addrs = append(addrs, n.addr)
	}
	nodes[0].says("http://127.0.0.1:")
	url := regexp.MustCompile(`http://127\.0\.0\.1:\d+`).FindString(nodes[0].log.String())
	tgt = &tools{t, &daemon{addr: strings.Join(addrs, ",")}}
	testkit.Eventually(t, "a healthy cluster", func() bool {
		code, _, _ := tgt.run("cluster", "status")
		return code == exitOK
	})
	return tgt, url + "/console/mirrors"
}

// The steps of docs/standby.md, onto three nodes.
func TestMirrorPromotion(t *testing.T) {
	slow.Test(t)
	primary := sekalitest.Start(t, sekalitest.Topic("orders", 1))
	src := toolsOf(t, primary)
	tgt, console := startStandby(t)
	pageShows := func(text string) {
		t.Helper()
		testkit.Eventually(t, "the console shows "+text, func() bool { return strings.Contains(webPage(t, console), text) })
	}
	pageShows("No mirrors")
	says(t, exitFailed, "no mirror", "mirror", "status", "-b", tgt.d.addr)
	tgt.refused("no such mirror", "mirror", "promote", "dr")
	src.feeds("a\nb\n", exitOK, "produce orders --transactional-id done")
	open := src.client(kgo.TransactionalID("open\x1b"), kgo.TransactionTimeout(10*time.Minute))
	ok(t, open.BeginTransaction())
	ok(t, open.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte("half")}).FirstErr())

	words := "mirror run dr --interval 50ms --admin 127.0.0.1:0 --from " + src.d.addr + " -b " + tgt.d.addr
	older := startProcess(t, words)
	_, metrics, _ := strings.Cut(strings.TrimSpace(older.await("url=")), "url=")
	older.await("msg=following")
	wantParts(t, webPage(t, metrics), `sekali_mirror_cut_age_seconds{mirror="dr"}`, `{mirror="dr",topic="orders"}`)
	newer := startProcess(t, words)
	older.ends(exitSuperseded)
	wantParts(t, tgt.must("mirror", "status", "dr", "--wait", "1m"), "dr, following", "last cut", "orders")
	pageShows("1 mirrored topic")

	primary.Kill()
	wantParts(t, tgt.must("mirror", "promote", "dr"), `would abort the transaction of "open\x1b"`, "add --execute")
	tgt.feeds("early\n", exitFailed, "produce orders", "POLICY_VIOLATION")
	wantParts(t, tgt.must("mirror", "promote", "dr", "--execute"), "promoted mirror dr", "Nothing fences the source")
	newer.ends(exitOK)
	tgt.feeds("c\n", exitOK, "produce orders")
	tgt.prints("consume orders -e", "a b c")
	if again := read[takeoverReport](tgt, "mirror", "promote", "dr", "--execute"); !again.Promoted || !again.AlreadyDone {
		t.Errorf("a repeated promotion: %+v", again)
	}
	wantParts(t, tgt.must("mirror", "promote", "dr", "--json"), `"risks": []`)
	says(t, exitFailed, `"phase": "`+status.Promoted+`"`, "mirror", "status", "--json", "-b", tgt.d.addr)
	pageShows("is promoted")
	says(t, exitFailed, "this mirror has ended, and copies nothing", "mirror", "status", "dr", "-b", tgt.d.addr)
}

func TestMirrorWithoutCuts(t *testing.T) {
	src, tgt := toolsOf(t, sekalitest.Start(t, sekalitest.Topic("orders", 1))), toolsOf(t, sekalitest.Start(t))
	p := startProcess(t, "mirror run dr --loose --interval 50ms --from "+src.d.addr+" -b "+tgt.d.addr)
	tgt.must("mirror", "status", "dr", "--wait", "1m")
	ok(t, p.cmd.Process.Signal(syscall.SIGTERM))
	p.ends(exitOK)
	if code, out, _ := tgt.run("mirror", "status", "dr"); code != exitFailed || !strings.Contains(out, "problem: ") {
		t.Errorf("status of a mirror that cannot be promoted: %d\n%s", code, out)
	}
	tgt.refused("--wait", "mirror", "status", "dr", "--wait", "100ms")
	tgt.refused("--accept-torn", "mirror", "promote", "dr", "--execute")
	wantParts(t, tgt.must("mirror", "promote", "dr", "--execute", "--accept-torn"), "promoted", "risk: ")
}

func TestMirrorOfNoTopic(t *testing.T) {
	src := toolsOf(t, sekalitest.Start(t, sekalitest.Topic("a", 1)))
	tgt, console := startStandby(t)
	p := startProcess(t, "mirror run dr --topics a,b --interval 50ms --from "+src.d.addr+" -b "+tgt.d.addr)
	p.await("no topic is mirrored")
	wantParts(t, tgt.must("mirror", "status", "dr", "--wait", "1m"), "none so far")
	testkit.Eventually(t, "the console warns", func() bool {
		return strings.Contains(webPage(t, console), "no topic so far")
	})
	wantParts(t, tgt.must("mirror", "promote", "dr"), "do not start the clients")
	code, _, said := tgt.run("mirror", "switch", "dr", "--quiet", "0", "--from", src.d.addr)
	if code != exitFailed || !strings.Contains(said, "no topic") {
		t.Errorf("a switch of nothing: %d\n%s", code, said)
	}
}

func TestMirrorSwitchAsksAboutOldPositions(t *testing.T) {
	src := toolsOf(t, sekalitest.Start(t, sekalitest.Topic("a", 1)))
	tgt := toolsOf(t, sekalitest.Start(t, sekalitest.Topic("a", 1)))
	ok(t, kadm.NewClient(tgt.client()).CommitAllOffsets(t.Context(), "old", kadm.Offsets{"a": {0: {Topic: "a", At: 1}}}))
	src.feeds("a\nb\n", exitOK, "produce a")
	p := startProcess(t, "mirror run dr --adopt --interval 50ms --from "+src.d.addr+" -b "+tgt.d.addr)
	tgt.must("mirror", "status", "dr", "--wait", "1m")
	with := func(flags ...string) []string {
		return append([]string{"mirror", "switch", "dr", "--quiet", "0", "--from", src.d.addr}, flags...)
	}
	const position = "offset 1 of group old in a-0"
	tgt.refused("run: sekali mirror switch dr --dry-run --from "+src.d.addr+" -b "+tgt.d.addr, with()...)
	wantParts(t, tgt.must(with("--dry-run")...), "undecided: "+position, "--positions keep")
	wantParts(t, tgt.must(with("--dry-run", "--positions", "keep")...), "would leave "+position, "Nothing was changed")
	tgt.feeds("early\n", exitFailed, "produce a", "POLICY_VIOLATION")
	wantParts(t, tgt.must(with("--positions", "remove")...), "removed "+position, "The topics are writable")
	p.ends(exitOK)
}

func TestMirrorPromotionNamesItsWait(t *testing.T) {
	r, w := io.Pipe()
	done := sayIfSlow(w, 0)
	line, err := bufio.NewReader(r).ReadString('\n')
	ok(t, err)
	done()
	wantParts(t, line, "full disk")

	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	full := fmt.Errorf("%w (%w)", target.ErrDiskFull, ctx.Err())
	wantParts(t, takeoverError(ctx, full).Error(), "is full; add space, and repeat")
	if got := reasonOf(full); got != target.ErrDiskFull.Error() {
		t.Errorf("the reason is %q", got)
	}
}

func TestMirrorPromotionOnAFullDiskAsksForSpace(t *testing.T) {
	r := takeoverReport{Promoted: true, DiskFull: true}
	r.Topics = []string{"a"}
	wantParts(t, r.nextStep(), "add space before you start the clients", "Nothing fences")
}

func TestMirrorStatusOfDeadProcess(t *testing.T) {
	var out strings.Builder
	s := status.Status{Name: "dr", Phase: status.Following, Updated: time.Now().Add(-time.Hour), BytesPerSecond: 9}
	ok(t, printMirror(streams{out: &out}, s))
	wantParts(t, out.String(), "dr, not reporting", "now 0 B/s")
}

// securedSite is a daemon with its own certificate and passwords.
type securedSite struct {
	*tools
	root, mirror, wrong string // client files
}

func startSecuredSite(t *testing.T, password string) *securedSite {
	key, cert := negativeSerial(t)
	p := startProcess(t, "serve --data "+t.TempDir()+" --admin none --listen SASL_SSL://127.0.0.1:0"+
		" --initial-user root --initial-password-file "+savedFile(t, password)+
		" --set ssl.keystore.location="+savedFile(t, key+cert)+" --set authorizer.class.name=acl"+
		" --set group.initial.rebalance.delay.ms=0"+
		" --set super.users=User:root --set offsets.topic.num.partitions=1 --set transaction.state.log.num.partitions=1")
	d := &daemon{addr: regexp.MustCompile(`127\.0\.0\.1:\d+`).FindString(p.await("is ready on"))}
	file := func(user, password string) string {
		return savedFile(t, "security.protocol=SASL_SSL\nsasl.mechanism=SCRAM-SHA-512\nssl.ca.location="+
			savedFile(t, cert)+"\nsasl.username="+user+"\nsasl.password="+password+"\n")
	}
	s := &securedSite{&tools{t, d}, file("root", password), file("mirror", password), file("mirror", "wrong")}
	s.asRoot("user set mirror --password-file " + savedFile(t, password))
	return s
}

func (s *securedSite) asRoot(words string) string {
	s.t.Helper()
	return s.must(append(strings.Fields(words), "--command-config", s.root)...)
}

func (s *securedSite) allowMirror(resource string, operations ...string) {
	s.t.Helper()
	s.asRoot("acl add --principal User:mirror " + resource + " --operation " + strings.Join(operations, " --operation "))
}

// The steps of docs/moving-from-kafka.md, with no more than the rights that it lists.
func TestMirrorSwitchOverTLS(t *testing.T) {
	src, tgt := startSecuredSite(t, "one"), startSecuredSite(t, "two")
	src.asRoot("topic create orders --set retention.ms=123456789")
	src.asRoot("acl add --principal User:mallory --operation read --topic orders --deny")
	src.feeds("a\nb\n", exitOK, "produce orders --transactional-id pay --command-config "+src.root)
	src.asRoot("group reset-offsets billing --topic orders --to-offset 1 --execute")
	tgt.allowMirror("--cluster", "cluster_action", "describe", "alter")
	tgt.allowMirror("--topic * --group *", "all")
	src.allowMirror("--topic orders", "read", "describe_configs")
	src.allowMirror("--topic __transaction_state --topic __consumer_offsets", "read")

	sides := " --command-config " + tgt.mirror + " --from " + src.d.addr + " --from-config "
	run := "mirror run move --interval 50ms -b " + tgt.d.addr + sides
	for file, says := range map[string]string{
		src.wrong: "the source: " + src.d.addr + ": SASL_AUTH", tgt.mirror: "certificate",
		src.mirror: "Describe on the cluster",
	} {
		p := startProcess(t, run+file)
		p.await(says)
		p.ends(exitFailed)
	}
	src.allowMirror("--cluster", "describe")
	p := startProcess(t, run+src.mirror)
	tgt.must("mirror", "status", "move", "--wait", "1m", "--command-config", tgt.mirror)
	wantParts(t, tgt.must(strings.Fields("mirror switch move --quiet 100ms"+sides+src.mirror)...),
		"promoted mirror move: 1 topic, 1 partition, 1 group")
	p.ends(exitOK)
	wantParts(t, tgt.asRoot("acl list"), "User:mallory")
	wantParts(t, tgt.asRoot("topic describe orders --json"), "123456789")
	tgt.prints("consume orders -n 1 --group billing --command-config "+tgt.root, "b")
}

func TestMirrorRejectsBadWords(t *testing.T) {
	x := toolsOf(t, sekalitest.Start(t))
	from := " --from " + x.d.addr
	for words, says := range map[string]string{
		"run dr":                             "--from",
		"run dr --from=":                     "--from",
		"run dr --from 127.0.0.1:port":       `--from 127.0.0.1:port: "port" is no port`,
		"run dr --from SSL://" + x.d.addr:    "set by --from-config",
		"run a/b" + from:                     "name",
		"run dr --topics *" + from:           "--topics",
		"run dr --exclude-groups a)(" + from: "--exclude-groups",
		"run dr --interval 0" + from:         "--interval",
		"run dr" + from:                      "same cluster",
		"switch dr --quiet=-1s" + from:       "--quiet",
		"status --wait 1s":                   "needs the name",
		"promote dr --timeout 0":             "--timeout",
	} {
		x.refused(says, strings.Fields("mirror "+words)...)
	}
}
