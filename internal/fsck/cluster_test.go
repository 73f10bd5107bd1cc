package fsck

import (
	"maps"
	"path"
	"slices"
	"strings"
	"testing"

	"sekali/internal/broker/settings"
	"sekali/internal/storage/store"
	"sekali/internal/testkit/storetest"
	"sekali/internal/vfs"
	"sekali/meta"
)

func nodeHome(t *testing.T) *vfs.Mem {
	fs := vfs.NewMem()
	storetest.FillReplicas(t, fs, homeDir)
	ok(t, fs.MkdirAll(homeDir+"/"+store.QuorumDir, 0o700))
	ok(t, vfs.WriteFileAtomic(fs, homeDir, store.ClusterFile, []byte("{}")))
	return fs
}

func TestCheckClusterNode(t *testing.T) {
	fs := nodeHome(t)
	rep := checkHome(t, fs)
	if len(all(rep)) > 0 || len(rep.Partitions) != 2 || rep.Records != 40 || !rep.CleanStop ||
		rep.Partitions[1].Mark != 15 {
		t.Fatal(said(rep))
	}
	for _, name := range []string{store.FeaturesFile, store.ReplicasFile} {
		if text, err := dumped(fs, homeDir+"/"+name, false); err != nil || text == "" {
			t.Fatalf("%s: %q, %v", name, text, err)
		}
	}

	// The copy of the metadata is older than the topics, then gone.
	log, snapshot := meta.Image(&meta.State{}, 1)
	ok(t, vfs.WriteFileAtomic(fs, homeDir, meta.LogName, log))
	ok(t, vfs.WriteFileAtomic(fs, homeDir, meta.SnapshotName, snapshot))
	for notes := range 2 {
		if rep = checkHome(t, fs); rep.Damage > 0 || rep.Notes != notes || rep.Records != 40 || rep.fix != nil {
			t.Fatal(said(rep))
		}
		ok(t, vfs.IgnoreMissing(fs.Remove(homeDir+"/"+meta.LogName)))
	}
}

func TestRepairClusterNode(t *testing.T) {
	const segment = "orders-0/00000000000000000000"
	flip := func(name string, at int) func(*testing.T, vfs.FS) {
		return func(t *testing.T, fs vfs.FS) {
			b, err := vfs.ReadFile(fs, homeDir+"/"+name)
			ok(t, err)
			b[at] ^= 1
			ok(t, vfs.WriteFileAtomic(fs, path.Dir(homeDir+"/"+name), path.Base(name), b))
		}
	}
	remove := func(name string) func(*testing.T, vfs.FS) {
		return func(t *testing.T, fs vfs.FS) { ok(t, vfs.RemoveAll(fs, homeDir+"/"+name)) }
	}
	segments := func(t *testing.T, fs vfs.FS) [32]byte {
		all := files(t, fs, homeDir)
		maps.DeleteFunc(all, func(name string, _ []byte) bool { return !strings.Contains(name, ".log") })
		return sum(all)
	}
	for name, c := range map[string]struct {
		harm func(*testing.T, vfs.FS)
		lost bool
	}{
		"record":       {flip(segment+".log", 70), true},
		"leader epoch": {flip(segment+".log", 77+15), true},
		"segment":      {remove(segment + ".log"), true},
		"directory":    {remove("orders-0"), true},
		"topic id":     {flip("orders-0/"+store.TopicIDFile, 25), true},
		"snapshot":     {flip("orders-0/00000000000000000020.snapshot", 12), false},
		"epoch file":   {flip("orders-0/"+epochName, 0), false},
		"marker":       {flip(store.FormatFile, 3), false},
		"no marker":    {remove(store.FormatFile), false},
		"features":     {flip(store.FeaturesFile, 18), false},
		"properties":   {flip(store.PropertiesFile, 30), false},
	} {
		t.Run(name, func(t *testing.T) {
			fs := nodeHome(t)
			identity, err := store.ReadIdentity(fs, homeDir)
			ok(t, err)
			c.harm(t, fs)
			before := segments(t, fs)
			for again := range 2 {
				rep, say := checkHome(t, fs), &strings.Builder{}
				done, err := Repair(Options{FS: fs, Dir: homeDir, Config: settings.Defaults()}, rep, say,
					func() bool { return again == 0 })
				if (rep.Damage > 0) != (again == 0 || c.lost) || !done || err != nil || segments(t, fs) != before ||
					strings.Contains(said(rep), "accept the loss") || strings.Contains(say.String(), startToReplace) != c.lost {
					t.Fatalf("%v, %v\n%s%s", done, err, said(rep), say)
				}
			}
			o := storetest.OpenReplicas(t, fs, homeDir)
			defer func() { ok(t, o.Close()) }()
			orders := store.TP{Topic: "orders"}
			lost := slices.ContainsFunc(o.Store.Lost(), func(c store.LostCopy) bool { return c.TP.Topic == "orders" })
			now, err := store.ReadIdentity(fs, homeDir)
			ok(t, err)
			if lost != c.lost || len(o.Store.Lost()) > 1 || now.DirectoryID != identity.DirectoryID {
				t.Fatalf("lost: %+v; directory id %s", o.Store.Lost(), now.DirectoryID)
			}
			if lost {
				ok(t, o.Store.Discard(orders))
			} else if l, _ := o.Store.Log(orders); l.Offsets().High != 20 {
				t.Fatalf("%+v", l.Offsets())
			}
		})
	}
}
