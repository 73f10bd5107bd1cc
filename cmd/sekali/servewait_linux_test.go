package main

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"sekali/internal/testkit/porttest"
	"sekali/internal/testkit/slow"
)

// adminPort is the address of a node's admin port.
type adminPort struct {
	t    *testing.T
	addr string
}

// withAdminPort takes effect at the node's next start.
func (n *clusterNode) withAdminPort() adminPort {
	addr := porttest.Peers(n.t, 1)[0]
	n.words[slices.Index(n.words, "--admin")+1] = addr
	return adminPort{n.t, addr}
}

// get returns the status and the body in one line.
func (p adminPort) get(path string) string {
	resp, err := http.Get("http://" + p.addr + path)
	if err != nil {
		return err.Error()
	}
	defer func() { _ = resp.Body.Close() }()
	body, _ := io.ReadAll(resp.Body) // the caller finds a short body wrong
	return fmt.Sprint(resp.StatusCode, " ", strings.TrimSpace(string(body)))
}

// await returns the first response that matches.
func (p adminPort) await(path, pattern string) (got string) {
	p.t.Helper()
	until(p.t, func() error {
		if got = p.get(path); !regexp.MustCompile(pattern).MatchString(got) {
			return fmt.Errorf("%s: %q, want %q", path, got, pattern)
		}
		return nil
	})
	return got
}

func powerCut(nodes ...*clusterNode) {
	for _, n := range nodes {
		n.freeze()
	}
	for _, n := range nodes {
		n.signal(syscall.SIGKILL)
	}
	reboot(nodes...)
}

func TestAdminPortAnswersBeforeTheFounding(t *testing.T) {
	t.Parallel()
	nodes, _ := threeNodes(t)
	port := nodes[0].withAdminPort()
	nodes[0].start()

	reason := port.await("/readyz", `^503 waiting for the cluster: .*founded.*nodes \[2 3\] are missing$`)
	if host, _, _ := net.SplitHostPort(nodes[1].addr); strings.Contains(reason, host) {
		t.Errorf("the reason has an address: %s", reason)
	}
	port.await("/healthz", "^200 ok$")
	for _, path := range []string{"/healthz?joined", "/metrics", "/console", "/debug/pprof/"} {
		port.await(path, "^503 waiting")
	}

	startReady(nodes[1:]...)
	until(t, func() error {
		if got := port.get("/healthz"); got != "200 ok" {
			t.Fatalf("/healthz during the start: %s", got)
		}
		if got := port.get("/readyz"); got != "200 ready" {
			return fmt.Errorf("/readyz: %s", got)
		}
		return nil
	})
	port.await("/healthz?joined", "^200 ok$")
	port.await("/metrics", "sekali_cluster_node_ready 1")
}

func TestRestartGoesOnWithTheWaitAfterAPowerCut(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	a, b, c := smallCluster(t)
	port := a.withAdminPort()
	powerCut(a, b, c)
	resumeAfter("1h", a, b)
	const waiting = `^503 waiting for the cluster: .*only nodes \[3\] .*waited so far: `

	a.start()
	b.start()
	port.await("/readyz", waiting+`([6-9]|\d\d)s`)
	a.signal(syscall.SIGKILL)
	a.start()
	if got := port.await("/readyz", waiting); regexp.MustCompile(`far: [0-2]s`).MatchString(got) {
		t.Errorf("after a restart: %s", got)
	}

	a.signal(syscall.SIGKILL)
	b.signal(syscall.SIGKILL)
	reboot(a)
	a.start()
	b.start()
	port.await("/readyz", waiting+`[0-3]s`)
}

func TestNodesThatGoOnBesideAnOfflinePartitionAreReady(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	a, b, c := tunedCluster(t, "sekali.cluster.resume.after.ms=1")
	a.run("", "topic", "create", "pairs", "--replicas", "2", "--partitions", "3")
	a.run("", "cluster", "status", "--wait", "1m")
	ports := []adminPort{a.withAdminPort(), b.withAdminPort()}
	powerCut(a, b, c)

	startReady(a, b)
	a.shows(`partitions are offline and wait for node 3`)
	a.shows(`resumed_without.*went on without node 3`)
	for _, port := range ports {
		port.await("/readyz?in-sync", "^200 ready$")
	}
	a.serves("orders", "one\n")

	startReady(c)
	if out := a.run("", "cluster", "status", "--wait", "1m"); strings.Contains(out, "resumed_without") {
		t.Errorf("the finding has stayed:\n%s", out)
	}
}
