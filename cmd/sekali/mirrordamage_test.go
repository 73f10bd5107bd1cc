package main

import (
	"os"
	"path/filepath"
	"regexp"
	"syscall"
	"testing"

	"sekali/internal/mirror/target"
	"sekali/sekalitest"
)

func serveStandby(t *testing.T, dir string) (x *tools, stop func()) {
	p := startProcess(t, "serve --data "+dir+" --admin none --listen 127.0.0.1:0 --set offsets.topic.num.partitions=1")
	addr := regexp.MustCompile(`127\.0\.0\.1:\d+`).FindString(p.await("is ready on"))
	return &tools{t, &daemon{addr: addr}}, func() {
		ok(t, p.cmd.Process.Signal(syscall.SIGTERM))
		p.ends(exitOK)
	}
}

// copyOnce runs a mirror until it has caught up.
func copyOnce(t *testing.T, src, tgt *tools) {
	p := startProcess(t, "mirror run dr --interval 50ms --from "+src.d.addr+" -b "+tgt.d.addr)
	tgt.must("mirror", "status", "dr", "--wait", "1m")
	tgt.must("mirror", "status", "dr", "--wait", "1m") // so that two states have it all
	ok(t, p.cmd.Process.Signal(syscall.SIGTERM))
	p.ends(exitOK)
}

func TestMirrorWithAFlippedBitInItsJournal(t *testing.T) {
	for title, repair := range map[string]bool{"damaged": false, "repaired": true} {
		t.Run(title, func(t *testing.T) {
			src, dir := toolsOf(t, sekalitest.Start(t, sekalitest.Topic("orders", 1))), t.TempDir()
			src.feeds("a\nb\n", exitOK, "produce orders --transactional-id pay")
			tgt, stop := serveStandby(t, dir)
			copyOnce(t, src, tgt)
			tgt.refused("run: sekali mirror status dr", "topic", "delete", "__mirror.dr")
			stop()
			path := filepath.Join(dir, "__mirror.dr-0", "00000000000000000000.log")
			log, err := os.ReadFile(path)
			ok(t, err)
			log[len(log)-5] ^= 1
			ok(t, os.WriteFile(path, log, 0o600))
			if repair {
				if code, out, said := command("", "check", "--repair", "--yes", dir); code != exitOK {
					t.Fatal(out, said)
				}
			}
			tgt, _ = serveStandby(t, dir)
			tgt.refused("run: sekali mirror promote dr -b "+tgt.d.addr, "mirror", "promote", "dr", "--execute")
			wantParts(t, tgt.must("mirror", "promote", "dr", "--execute", "--accept-torn"),
				"promoted mirror dr: 1 topic", "risk: the journal is damaged, so its state of")
			tgt.feeds("c\n", exitOK, "produce orders")
			tgt.prints("consume orders -e", "a b c")
		})
	}
}

func TestMirrorNamesAnOfflineJournal(t *testing.T) {
	src, dir := toolsOf(t, sekalitest.Start(t, sekalitest.Topic("orders", 1))), t.TempDir()
	tgt, stop := serveStandby(t, dir)
	copyOnce(t, src, tgt)
	stop()
	ok(t, os.RemoveAll(filepath.Join(dir, "__mirror.dr-0")))
	tgt, _ = serveStandby(t, dir)
	_, _, said := tgt.run("mirror", "status", "dr")
	wantParts(t, said, "the journal __mirror.dr: it is offline", "check --repair",
		"run: sekali cluster status -b "+tgt.d.addr)
}

func TestMirrorFindsCopiesWithoutAJournal(t *testing.T) {
	tgt := toolsOf(t, sekalitest.Start(t))
	c, err := target.New(tgt.client().Opts()...)
	ok(t, err)
	defer c.Close()
	w := c.As(target.Owner{Name: "dr", Generation: 1})
	ok(t, w.Create(t.Context(), []target.NewTopic{{Name: "a", Partitions: 1}})[0])
	for command, says := range map[string]string{
		"cluster": "run: sekali mirror promote dr", "mirror": "the journal is missing",
	} {
		code, out, _ := tgt.run(command, "status")
		if wantParts(t, out, says); code != exitFailed {
			t.Errorf("%s status exits with %d", command, code)
		}
	}
	wantParts(t, tgt.must("mirror", "promote", "dr", "--execute", "--accept-torn"), "1 topic", "are writable")
	tgt.must("cluster", "status")
}

// The way back of docs/standby.md, after a promotion.
func TestMirrorDiscard(t *testing.T) {
	old, now := toolsOf(t, sekalitest.Start(t, sekalitest.Topic("orders", 1))), toolsOf(t, sekalitest.Start(t))
	old.feeds("a\n", exitOK, "produce orders")
	copyOnce(t, old, now)
	old.feeds("lost\n", exitOK, "produce orders")
	old.must("group", "reset-offsets", "billing", "--topic", "orders", "--to-offset", "2", "--execute")
	now.must("mirror", "promote", "dr", "--execute")

	sides := " --from " + now.d.addr + " -b " + old.d.addr
	p := startProcess(t, "mirror run back --adopt"+sides)
	p.await("run: sekali mirror discard orders" + sides)
	p.ends(exitFailed)
	wantParts(t, old.must("mirror", "discard", "orders", "--from", now.d.addr), "would delete orders-0, offsets 0 to 0",
		"would keep orders-0, offsets 1 to 1", "would remove offset 2 of group billing in orders-0", "add --execute")
	old.prints("consume orders -e", "a lost")
	kept := read[[]discardReport](old, "mirror", "discard", "orders", "--from", now.d.addr, "--execute")[0].Kept[0].KeptIn
	old.prints("consume "+kept+" -e", "lost")
	wantParts(t, old.must("cluster", "status"), kept)
	old.refused("no topic orders", "mirror", "discard", "orders")
}
