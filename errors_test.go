package sekali_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"sekali"
	"sekali/sekalitest"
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
	node := sekalitest.Start(t, sekalitest.Set("authorizer.class.name", "acl"),
		sekalitest.Set("transaction.two.phase.commit.enable", "true"))
	db := node.DB()
	errs := callsOn(ctx, db, "t")
	errs["EnsureTopic"] = db.EnsureTopic(ctx, "t", 1, nil)
	_, errs["Recover"] = db.Recover(ctx, "w", func(context.Context) (sekali.Token, error) { return "", nil })
	_, errs["Connect"] = sekali.Connect(ctx, node.Addrs(), sekali.ConnectOptions{User: "u", Password: "p"})
	allAre(t, errs, sekali.ErrDenied)
}
