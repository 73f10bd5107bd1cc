package sekali_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"sekali"
	"sekali/internal/broker"
)

// callsOn makes every kind of call that names a topic, and returns their errors.
func callsOn(ctx context.Context, db *sekali.DB, topic string) map[string]error {
	errs := map[string]error{}
	_, errs["Append"] = db.Append(ctx, topic, value("a"))
	_, errs["AppendAt"] = db.AppendAt(ctx, at(topic, 0), value("a"))
	_, errs["Read"] = db.Read(ctx, at(topic, 0), sekali.ReadOptions{})
	_, errs["Committed"] = db.Committed(ctx, "g", topic)
	for _, errs["Follow"] = range db.Follow(ctx, at(topic, 0)) {
		break
	}
	w, err := db.Writer(ctx, "w")
	if err != nil {
		errs["Writer"] = err
		return errs
	}
	errs["Tx.Append"] = w.Transact(ctx, func(tx *sekali.Tx) error {
		_, err := tx.Append(ctx, topic, value("a"))
		return err
	})
	errs["Tx.Advance"] = w.Transact(ctx, func(tx *sekali.Tx) error {
		return tx.Advance(ctx, "g", at(topic, -1), at(topic, 1))
	})
	return errs
}

func allAre(t *testing.T, errs map[string]error, want error) {
	t.Helper()
	for call, err := range errs {
		if !errors.Is(err, want) {
			t.Errorf("%s: %v, want %v", call, err, want)
		}
	}
}

func TestAnUnknownTopicIsErrNotFound(t *testing.T) {
	b := open(t)
	allAre(t, callsOn(b.ctx, b.DB, "missing"), sekali.ErrNotFound)
}

func TestABadArgumentIsErrInvalid(t *testing.T) {
	b := open(t)
	errs := callsOn(b.ctx, b.DB, "no name")
	if err := errs["Tx.Advance"]; errors.Is(err, sekali.ErrNotFound) { // a group's coordinator only looks the name up
		delete(errs, "Tx.Advance")
	}
	errs["EnsureTopic, name"] = b.EnsureTopic(b.ctx, "no name", 1, nil)
	overlong := map[string]string{"retention.ms": strings.Repeat("1", 1<<15)}
	errs["EnsureTopic, length"] = b.EnsureTopic(b.ctx, "t", 1, overlong)
	errs["EnsureTopic, partitions"] = b.EnsureTopic(b.ctx, "t", 0, nil)
	errs["EnsureTopic, setting"] = b.EnsureTopic(b.ctx, "t", 1, map[string]string{"retention.ms": "soon"})
	_, errs["Writer"] = b.Writer(b.ctx, "")
	_, errs["Recover"] = b.Recover(b.ctx, "w", nil)
	_, errs["Connect"] = sekali.Connect(b.ctx, nil, sekali.ConnectOptions{})
	_, errs["Open, directory"] = sekali.Open(b.ctx, "", sekali.Options{})
	_, errs["Open, setting"] = sekali.Open(b.ctx, t.TempDir(), sekali.Options{Settings: map[string]string{"no": "1"}})
	allAre(t, errs, sekali.ErrInvalid)
}

func TestAMissingACLIsErrDenied(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	c := broker.Defaults()
	c.Store.Dir, c.Admin, c.Log = t.TempDir(), "", slog.New(slog.DiscardHandler)
	must(errors.Join(c.Set("listeners", "PLAINTEXT://127.0.0.1:0"), c.Set("authorizer.class.name", "acl"),
		c.Set("transaction.two.phase.commit.enable", "true")))
	server, err := broker.Open(ctx, c)
	must(err)
	served := server.Start()
	defer func() { must(errors.Join(server.Shutdown(ctx), <-served)) }()
	addrs := []string{server.Addrs()[0].String()}
	db, err := sekali.Connect(ctx, addrs, sekali.ConnectOptions{})
	must(err)
	defer func() { must(db.Close()) }()

	errs := callsOn(ctx, db, "t")
	errs["EnsureTopic"] = db.EnsureTopic(ctx, "t", 1, nil)
	_, errs["Recover"] = db.Recover(ctx, "w", func(context.Context) (sekali.Token, error) { return "", nil })
	_, errs["Connect"] = sekali.Connect(ctx, addrs, sekali.ConnectOptions{User: "u", Password: "p"})
	allAre(t, errs, sekali.ErrDenied)
}
