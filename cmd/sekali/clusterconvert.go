package main

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"time"

	"sekali/internal/base/shell"
	"sekali/internal/cli/config"
	"sekali/internal/clock"
	"sekali/internal/cluster"
	"sekali/internal/cluster/bootstrap"
	"sekali/internal/cluster/convert"
	"sekali/internal/cluster/peer"
	"sekali/internal/storage/store"
	"sekali/internal/vfs"
)

// stoppedNode are the flags of a command that changes the directory of a stopped daemon.
type stoppedNode struct {
	Data     string   `name:"data" placeholder:"DIR" help:"Data directory of the stopped broker (log.dir)."`
	Config   string   `name:"config" placeholder:"FILE" help:"${check_config}"`
	Set      []string `name:"set" sep:"none" placeholder:"NAME=VALUE" help:"${set_override}"`
	KafkaEnv bool     `name:"kafka-env" help:"Also read KAFKA_* variables, as serve does with this flag."`
}

// resolve reads the settings as serve does.
func (n stoppedNode) resolve(flags clusterFlags, warnings io.Writer) (*config.Resolved, error) {
	serve := serveCmd{Data: n.Data, Config: n.Config, Set: n.Set, KafkaEnv: n.KafkaEnv, ClusterFlags: flags}
	conf, err := serve.resolve(config.Layer{})
	if err != nil {
		return nil, err
	}
	if conf.From["log.dir"] == "" && conf.From["log.dirs"] == "" {
		return nil, errors.New("name the data directory with --data DIR")
	}

	conf.Store.FS, conf.Store.Clock = vfs.OS(), clock.Real()
	conf.Store.Notice = func(n store.Notice) {
		if n.Text != "" {
			fmt.Fprintln(warnings, "sekali: warning:", printable(n.Path+": "+n.Text))
		}
	}
	return conf, nil
}

type clusterInitCmd struct {
	Node              stoppedNode `embed:""`
	Peer              *string     `name:"peer" placeholder:"HOST[:PORT]" help:"${serve_peer}"`
	ClusterSecretFile *string     `name:"cluster-secret-file" placeholder:"FILE" help:"${serve_secret_file}"`
}

// Run converts the directory; it opens no port.
func (c *clusterInitCmd) Run(io streams) error {
	conf, err := c.Node.resolve(clusterFlags{Peer: c.Peer, ClusterSecretFile: c.ClusterSecretFile}, io.err)
	if err != nil {
		return err
	}

	if conf.Get(peerSetting) == "" {
		return errors.New("give --peer HOST[:PORT], the address at which other nodes will reach this one")
	}
	addr, err := bootstrap.ParseAddr(conf.Get(peerSetting))
	if err != nil {
		return fmt.Errorf("--peer (%s): %w", peerSetting, err)
	}

	if conf.Store.Written {
		return errors.New("durability=written cannot be used on a cluster; remove that setting first")
	}
	if conf.Get("sekali.tier.url") == "" && convert.NeedsBucket(conf.Store) {
		return errors.New("this node has tiered records, and a cluster needs a bucket that all nodes reach: give " +
			"sekali.tier.url by --config or --set; if the node had none, first copy the content of its " +
			store.RemoteDir + " there")
	}

	secret, file, err := clusterSecret(conf, "")
	if err == nil {
		err = bootstrap.CheckSecret(secret, addr)
	}
	if err == nil {
		_, err = peer.Derive(secret)
	}
	if err != nil {
		return err
	}

	ctx, stop := interruptible()
	defer stop()
	listed := listedID(conf, addr)
	id, already, err := convert.Init(ctx, conf.Store, listed, addr, file)
	if err != nil {
		return conf.References.Hide(inUse(conf.Store.Dir, err))
	}

	printWarnings(io.err, growthRisks(conf))
	verb := "is now"
	if already {
		verb = "is already"
	}
	if warning := secretExposure(file); warning != "" {
		_, _ = fmt.Fprintln(io.err, "sekali: warning:", warning)
	}

	steps := c.nextSteps(conf, addr, file, len(secret) > 0)
	if listed == id {
		steps = "Start it, and the other nodes of sekali.cluster.nodes with empty directories. Its records have one copy " +
			"until you then run:\n  sekali cluster spread --replicas 3\n"
	}
	if listed == id && already {
		steps += "But if a restore has failed because new nodes were started first, they have founded an empty " +
			"cluster: stop all of them and move all their directories away, and then restore.\n"
	}
	fmt.Fprintf(io.out, "%s %s node %d of a cluster, at %s.\n%s", printable(conf.Store.Dir), verb, id, addr, steps)
	return nil
}

// listedID is the position of an address in sekali.cluster.nodes, from 1 on, or 0 if that does not have it.
func listedID(conf *config.Resolved, addr string) int32 {
	nodes, _ := bootstrap.ParseNodes(conf.Get("sekali.cluster.nodes")) // the start reports a malformed list
	return int32(slices.Index(nodes, addr) + 1)
}

// nextSteps has the commands that start the first node and add another.
func (c *clusterInitCmd) nextSteps(conf *config.Resolved, addr, secretFile string, hasSecret bool) string {
	first := " --data " + shell.Word(conf.Store.Dir)
	listen := "127.0.0.1:PORT --admin none"
	secret, note := "", ""
	if c.Node.Config != "" {
		first += " --config " + shell.Word(c.Node.Config)
	}
	if c.Node.KafkaEnv {
		first += " --kafka-env"
	}
	if !bootstrap.IsLoopback(addr) {
		_, port, _ := net.SplitHostPort(conf.Listeners[0].Addr)
		listen = "0.0.0.0:" + port
		if name := conf.Listeners[0].Name; name != "" && name != "PLAINTEXT" { // the name decides about TLS and logins
			listen = name + "://" + listen
		}
		if !slices.ContainsFunc(conf.Listeners, reachableFromOutside) {
			first += " --listen " + listen
			note = "That --listen lets other machines in; docs/security.md says how to require TLS and a login.\n"
		}
	}

	if secretFile != "" {
		secret = " --cluster-secret-file " + shell.Word(secretFile)
	} else if hasSecret {
		note += "Every node needs the same " + config.ClusterSecretVariable + " in its environment.\n"
	}

	return fmt.Sprintf("Start it with the other flags that it had, and:\n  sekali serve%s%s\n"+
		"Then add each node, with its own address as ADDR:\n"+
		"  sekali serve --data DIR --listen %s --join %s --peer ADDR%[2]s\n%[5]s",
		first, secret, listen, shell.Word(addr), note)
}

type clusterDetachCmd struct {
	Node       stoppedNode `embed:""`
	AcceptLoss bool        `name:"accept-data-loss" help:"${detach_loss}"`
	DryRun     bool        `name:"dry-run" help:"Say what the node lacks, and change nothing."`
}

// Run converts the directory, and says what it may lack.
func (c *clusterDetachCmd) Run(io streams) error {
	conf, err := c.Node.resolve(clusterFlags{}, io.err)
	if err != nil {
		return err
	}

	ctx, stop := interruptible()
	defer stop()
	dir := printable(conf.Store.Dir)
	f, err := convert.Detach(ctx, conf.Store, convert.Options{AcceptLoss: c.AcceptLoss, DryRun: c.DryRun, Runs: accepts})
	if err != nil && !errors.Is(err, convert.ErrIncomplete) {
		return conf.References.Hide(inUse(conf.Store.Dir, err))
	}

	if f.Single {
		fmt.Fprintf(io.out, "%s is a single node's directory\n", dir)
		return nil
	}

	printFindings(io.out, f, dir)
	if err != nil {
		return fmt.Errorf("%w, so nothing was changed; detach the node that stopped last, or copy this directory "+
			"and then give --accept-data-loss; keep the other nodes' directories either way", err)
	}
	if !c.DryRun {
		fmt.Fprintf(io.out, "%s is now a single node's directory. Start it without the cluster's flags and settings.\n", dir)
		if f.Tiered {
			fmt.Fprintln(io.out, claimAdvice)
		}
	}
	return nil
}

// accepts reports whether a process listens at a node's peer address.
func accepts(addr string) bool {
	conn, err := net.DialTimeout("tcp", addr, time.Second)
	if err == nil {
		_ = conn.Close()
	}
	return err == nil
}

func printFindings(w io.Writer, f convert.Findings, dir string) {
	if f.Revision > 0 {
		fmt.Fprintf(w, "The node's metadata is of revision %d.\n", f.Revision)
	}
	if f.Unread != nil {
		fmt.Fprintf(w, "! %s. Its copy is used, which can lack the last minute of users, ACLs and ISR changes.\n",
			printable(f.Unread.Error()))
	}
	if f.OldMetadata {
		fmt.Fprintln(w, "! The node had seen later metadata: topics, users, ACLs and settings are those of an earlier time.")
	}
	if len(f.Running) > 0 {
		fmt.Fprintf(w, "! Other nodes still run (%s), and may have acknowledged more.\n", nodesCell(f.Running))
	}

	for _, list := range []struct {
		names []string
		text  string
	}{
		{f.Behind, "were not in sync, or are damaged, and may lack their latest records, or all if they were still " +
			"being copied"},
		{f.Missing, "have no copy here. They stay offline until their directories are copied from another node, or " +
			"`sekali check --repair " + shell.Word(dir) + "` creates them empty"},
		{f.Unknown, "belong to no known topic. They are kept, and not served"},
	} {
		if len(list.names) > 0 {
			fmt.Fprintf(w, "! %d partitions %s: %s\n", len(list.names), list.text, printable(cluster.Listed(list.names)))
		}
	}

	if len(f.Behind)+len(f.Missing) == 0 {
		fmt.Fprintln(w, "By that metadata it was in sync with every partition.")
	}
	if !f.Alone {
		fmt.Fprintln(w, "It lacks whatever the other nodes acknowledged after it stopped or was cut off. Never let them "+
			"serve clients beside it, but keep their directories until you have checked its records.")
	}
}

// clusterSecret returns the secret and the absolute name of its file. remembered is used if neither a file nor the
// variable is given.
func clusterSecret(conf *config.Resolved, remembered string) (secret []byte, file string, err error) {
	file, variable := conf.Get("sekali.cluster.secret.file"), os.Getenv(config.ClusterSecretVariable)
	if file == "" && variable == "" && remembered != "" {
		if secret, err = config.ClusterSecret(remembered, ""); err != nil {
			err = fmt.Errorf("the secret was last read from %s: %w", remembered, err)
		}
		return secret, remembered, err
	}

	if secret, err = config.ClusterSecret(file, variable); err == nil && file != "" {
		file, err = filepath.Abs(file)
	}
	return secret, file, err
}
