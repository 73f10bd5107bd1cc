package broker

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestTheLastOfSetAndAFieldCounts(t *testing.T) {
	c := Defaults()
	before := c
	c.Admin, c.Listeners = "127.0.0.1:2", []Listener{{Name: "PLAINTEXT", Addr: "127.0.0.1:1"}}
	err := errors.Join(c.Set("advertised.listeners", "PLAINTEXT://example:3"), c.Set("log.dir", "first"),
		c.Set("broker.rack", "r1"))
	if err != nil {
		t.Fatal(err)
	}

	want := []Listener{{Name: "PLAINTEXT", Addr: "127.0.0.1:1", Advertise: "example:3"}}
	if !slices.Equal(c.Listeners, want) || c.Admin != "127.0.0.1:2" || c.Store != (Store{"first", true}) {
		t.Errorf("the fields are %+v, %q and %+v", c.Listeners, c.Admin, c.Store)
	}

	c.Store.Dir = "last"
	if all := c.internal(); all.Get("log.dir") != "last" || all.Get("broker.rack") != "r1" {
		t.Errorf("the directory is %q, and the rack %q", all.Get("log.dir"), all.Get("broker.rack"))
	}
	if all := before.internal(); all.Get("broker.rack") != "" || before.Listeners[0].Addr != "127.0.0.1:9092" {
		t.Errorf("Set changed a copy: %+v", before)
	}
	if err := c.Set("num.partitions", "none"); err == nil {
		t.Error("Set accepted an invalid value")
	}
}

func TestAnEmbeddedBrokerStartsAsTheDaemonDoes(t *testing.T) {
	c := Defaults()
	c.Store.Dir, c.Admin, c.Log = t.TempDir(), "", slog.New(slog.DiscardHandler)
	c.Listeners[0].Addr = "127.0.0.1:0"
	if err := errors.Join(c.Set("sekali.wal.bytes", "2MiB"), c.Set("sekali.initial.topics", "pay:3:1")); err != nil {
		t.Fatal(err)
	}

	server, err := Open(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	served := make(chan error)
	go func() { served <- server.Serve() }()
	defer func() {
		if err := errors.Join(server.Shutdown(t.Context()), <-served); err != nil {
			t.Error(err)
		}
	}()

	if rings, err := filepath.Glob(filepath.Join(c.Store.Dir, "sekali.wal*")); err != nil || len(rings) == 0 {
		files, _ := os.ReadDir(c.Store.Dir)
		t.Errorf("no write-ahead log among %v: %v", files, err)
	}

	client, err := kgo.NewClient(kgo.SeedBrokers(server.Addrs()[0].String()))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	topics, err := kadm.NewClient(client).ListTopics(t.Context())
	if got := len(topics["pay"].Partitions); err != nil || got != 3 {
		t.Errorf("the initial topic has %d partitions, want 3: %v", got, err)
	}
}
