package main

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"sekali/internal/cli/config"
	"sekali/internal/cluster/peer"
	"sekali/internal/localcluster"
	"sekali/internal/testkit"
	"sekali/internal/testkit/porttest"
)

// clusterNode is `sekali serve --cluster` as a process of its own.
type clusterNode struct {
	t          *testing.T
	dir, addr  string
	program    string // empty: this one
	words, env []string
	cmd        *exec.Cmd
	log        *testkit.Log
	exited     chan struct{}
}

// threeNodes takes the list from a flag on node 1, from the environment on node 2 and from a file on node 3.
func threeNodes(t *testing.T) (nodes []*clusterNode, secret string) {
	peers, secret, home := porttest.Peers(t, 3), peer.NewSecret(), t.TempDir()
	list := strings.Join(peers, ",")
	for i, addr := range peers {
		host, port, _ := net.SplitHostPort(addr)
		number, _ := strconv.Atoi(port)
		n := &clusterNode{t: t, dir: filepath.Join(home, fmt.Sprint(i)), addr: fmt.Sprint(host, ":", number+2)}
		n.words = []string{"serve", "--data", n.dir, "--listen", n.addr, "--admin", "none",
			"--set", "offsets.topic.num.partitions=3"}
		nodes = append(nodes, n)
	}
	secretFile, properties := filepath.Join(home, "secret"), filepath.Join(home, "server.properties")
	for name, text := range map[string]string{
		secretFile: secret + "\r\n",
		properties: "sekali.cluster.nodes=" + list + "\nnode.id=3\nsekali.cluster.secret.file=" + secretFile,
	} {
		ok(t, os.WriteFile(name, []byte(text), 0o600))
	}
	nodes[0].words = append(nodes[0].words, "--cluster", list, "--node", "1", "--cluster-secret-file", secretFile)
	nodes[1].env = []string{"SEKALI_CLUSTER_NODES=" + list, "SEKALI_NODE_ID=2", "SEKALI_CLUSTER_SECRET=" + secret}
	nodes[2].words = append(nodes[2].words, "--config", properties)
	return nodes, secret
}

func (n *clusterNode) start() {
	cmd, exited := exec.Command(os.Args[0]), make(chan struct{})
	if n.program != "" {
		cmd = exec.Command(n.program, n.words...)
	}
	n.cmd, n.exited, n.log = cmd, exited, &testkit.Log{}
	cmd.Env = append(append(localcluster.Environ(), aloneVar+"="+strings.Join(n.words, " ")), n.env...)
	cmd.Stdout, cmd.Stderr = n.log, n.log
	ok(n.t, cmd.Start())
	go func() {
		_ = cmd.Wait() // the status is read from cmd
		close(exited)
	}()
	hung := time.AfterFunc(5*time.Minute, func() { _ = cmd.Process.Kill() })
	n.t.Cleanup(func() {
		hung.Stop()
		_ = cmd.Process.Kill()
		<-exited
	})
}

func (n *clusterNode) says(text string) {
	n.t.Helper()
	for !strings.Contains(n.log.String(), text) {
		select {
		case <-n.exited:
			if !strings.Contains(n.log.String(), text) { // it may be the last thing that the node said
				n.t.Fatalf("ended without %q:\n%s", text, n.log)
			}
		case <-time.After(5 * time.Millisecond):
		}
	}
}

func (n *clusterNode) signal(s syscall.Signal) {
	n.t.Helper()
	ok(n.t, n.cmd.Process.Signal(s))
	if <-n.exited; s != syscall.SIGKILL && !n.cmd.ProcessState.Success() {
		n.t.Fatalf("%v after %v:\n%s", n.cmd.ProcessState, s, n.log)
	}
}

func (n *clusterNode) run(input string, words ...string) string {
	n.t.Helper()
	code, out, errs := command(input, append(words, "-b", n.addr)...)
	if code != exitOK {
		n.t.Fatalf("%v: status %d: %s\n%s", words, code, errs, n.log)
	}
	return out
}

func TestServeCluster(t *testing.T) {
	nodes, secret := threeNodes(t)
	nodes[1].start()
	nodes[1].says("waiting for the cluster")
	nodes[1].signal(syscall.SIGINT)
	for _, n := range nodes {
		n.start()
	}
	for i, n := range nodes {
		n.says(fmt.Sprintf("node %d of 3)", i+1))
	}
	nodes[0].run("", "topic", "create", "orders")
	nodes[0].run("one\n", "produce", "orders")

	nodes[0].signal(syscall.SIGKILL)
	nodes[1].run("two\n", "produce", "orders")
	ok(t, os.RemoveAll(nodes[0].dir))
	nodes[0].start()
	nodes[0].says("node 1 of 3)")

	nodes[1].signal(syscall.SIGTERM)
	nodes[0].run("three\n", "produce", "orders")
	if got := nodes[0].run("", "consume", "orders", "--count", "3"); got != "one\ntwo\nthree\n" {
		t.Errorf("consumed %q", got)
	}
	for _, n := range nodes {
		if log := n.log.String(); strings.Contains(log, secret) || strings.Contains(log, "name no setting") {
			t.Errorf("the log shows the secret or its variable:\n%s", log)
		}
	}
}

func TestServeRejectsBadClusterFlags(t *testing.T) {
	t.Setenv("NO_PROXY", "")
	t.Setenv("no_proxy", "")
	t.Setenv(config.ClusterSecretVariable, "")
	list := strings.Join(porttest.Peers(t, 3), ",")
	for says, words := range map[string][]string{
		"--cluster is empty":         {"--cluster", ""},
		"need --cluster":             {"--node", "1"},
		"list three":                 {"--cluster", "a,b"},
		"counts from 1":              {"--cluster", list, "--node", "0"},
		"1 to 3":                     {"--cluster", list, "--set", "broker.id=4"},
		"not a whole number":         {"--cluster", list, "--node", "x"},
		"durability=written":         {"--cluster", list, "--durability", "written"},
		"no such file":               {"--cluster", list, "--cluster-secret-file", "missing"},
		"five times":                 {"--cluster", list, "--set", "sekali.cluster.etcd.heartbeat.ms=1s"},
		"give --listen HOST:9092":    {"--cluster", "a,b,c"},
		"beyond loopback needs a se": {"--cluster", "a,b,c", "--advertise", "a:9092"},
	} {
		dir := filepath.Join(t.TempDir(), "data")
		code, _, errs := command("", append([]string{"serve", "--data", dir, "--admin", "none"}, words...)...)
		if _, err := os.Stat(dir); code != exitFailed || !strings.Contains(errs, says) || err == nil {
			t.Errorf("%v: status %d, said %q, want %q and no directory", words, code, errs, says)
		}
	}
}

func TestClusterSettingsDefaults(t *testing.T) {
	list := "127.0.0.1"
	serve := serveCmd{ClusterFlags: clusterFlags{Cluster: &list}}
	conf, err := serve.config()
	ok(t, err)
	c, err := serve.ClusterFlags.clusterConfig(conf)
	if err != nil || c.Heartbeat != 50*time.Millisecond || c.Election != 500*time.Millisecond ||
		c.Quota != 256<<20 || c.NodeID != -1 {
		t.Fatalf("%+v, %v", c, err)
	}
}
