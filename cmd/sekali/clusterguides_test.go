package main

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"sekali/internal/testkit/slow"
)

// TestClusterGuides follows the pages that need three machines as TestGuides follows the others, with three nodes on
// loopback in place of the machines.
func TestClusterGuides(t *testing.T) {
	slow.Test(t)
	const secured = "--config server.properties --set listeners=SASL_SSL://CLIENTS --admin none " +
		"--set sekali.http.listeners=SASL_SSL://CONSOLE"
	const open = "--cluster-secret-file secret --listen CLIENTS --admin none"

	// A key names pages that share a cluster. Each pair is a text of theirs, and what stands in for it.
	edits := map[string][]string{
		"cluster,cluster-nodes": {
			"    sekali cluster secret --out secret\n",
			"    $ sekali cluster secret --out secret\n    ...\n" + startThreeNodes(open),
		},
		"production": {
			"    sudo systemctl enable --now --no-block sekali\n", startThreeNodes(secured),
			"DNS:kafka1,", "IP:127.0.0.1,",
			"/etc/sekali/", "/tmp/",
			"/var/log/sekali/", "/tmp/",
			"    sudo -u sekali sekali backup /var/lib/sekali/data /mnt/backup/first\n",
			"    $ sekali backup data1 first\n    ...\n",
			"    sudo -u sekali sekali restore /mnt/backup/first /var/lib/sekali/drill\n",
			"    $ sekali restore first drill\n    ...\n",
			"    sudo -u sekali sekali serve --data /var/lib/sekali/", "    $ sekali serve --data ",
			"sekali.restored.open=true\n", "sekali.restored.open=true &\n",
			"    sekali consume smoke --exit-at-end -b 127.0.0.1:19092\n",
			"    $ unset SEKALI_COMMAND_CONFIG; sekali consume smoke --exit-at-end -b 127.0.0.1:19092\n    hello\n",
		},
	}
	machines := strings.NewReplacer(
		"kafka1:9092", "127.0.0.1:9092", "kafka2:9092", "127.0.0.1:9093", "kafka3:9092", "127.0.0.1:9094")

	for names, pairs := range edits {
		t.Run(names, func(t *testing.T) {
			t.Parallel()

			var page string
			for name := range strings.SplitSeq(names, ",") {
				text, err := os.ReadFile("../../docs/" + name + ".md")
				ok(t, err)
				page += machines.Replace(string(text))
			}

			for i := 0; i < len(pairs); i += 2 {
				if !strings.Contains(page, pairs[i]) {
					t.Fatalf("the page lacks %q", pairs[i])
				}
				page = strings.ReplaceAll(page, pairs[i], pairs[i+1])
			}

			followGuide(t, "", page, "", "")
		})
	}
}

// startThreeNodes returns the lines of a page that start a cluster. CLIENTS and CONSOLE in the flags are each node's
// own addresses.
func startThreeNodes(flags string) string {
	const peers = "127.0.0.1:9192,127.0.0.1:9292,127.0.0.1:9392"

	var lines strings.Builder
	for id := 1; id <= 3; id++ {
		own := strings.ReplaceAll(flags, "CLIENTS", fmt.Sprint("127.0.0.1:", 9091+id))
		own = strings.ReplaceAll(own, "CONSOLE", fmt.Sprint("127.0.0.1:", 8442+id))
		fmt.Fprintf(&lines, "    $ sekali serve --data data%d --node %[1]d --cluster %s %s &\n", id, peers, own)
	}
	return lines.String()
}
