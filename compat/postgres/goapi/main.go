// Command goapi books transfers in a PostgreSQL table and in a topic, both or neither, with package sekali and pgx. It
// is ../transfer without a stock producer and without commands (docs/go.md).
//
// After any error it exits with 1 and must be started again: the start settles whatever was left in doubt.
package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"sekali"
)

const (
	txnID   = "transfers"
	topic   = "ledger"
	timeout = 20 * time.Second // of the start, and of one transfer
)

// program is one instance. An instance that starts later fences it, in the database and at the broker.
type program struct {
	db         *pgx.Conn
	writer     *sekali.Writer
	generation int64 // fences in the database
}

func main() {
	last, err := strconv.Atoi(os.Args[len(os.Args)-1])
	if err != nil {
		log.Fatal("usage: DATABASE_URL=... SEKALI_BOOTSTRAP=... goapi LAST-TRANSFER")
	}
	var p program
	next, err := p.start()
	for ; err == nil && next <= last; next++ {
		err = p.book(next)
	}
	if err != nil {
		log.Fatal(err) // the database rolls back; the next start decides a prepared transaction
	}
}

// start settles what an earlier instance left behind, and returns the number of the first transfer to book.
func (p *program) start() (next int, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	if p.db, err = pgx.Connect(ctx, os.Getenv("DATABASE_URL")); err != nil {
		return 0, err
	}
	// The database's commit is the decision, so it must be durable.
	if _, err = p.db.Exec(ctx, "set synchronous_commit = on"); err != nil {
		return 0, err
	}
	broker, err := sekali.Connect(ctx, strings.Split(os.Getenv("SEKALI_BOOTSTRAP"), ","), sekali.ConnectOptions{})
	if err != nil {
		return 0, err
	}
	if p.writer, err = broker.Recover(ctx, txnID, p.fence); err != nil {
		return 0, err
	}
	step("completed")
	step("initialised") // Recover does both
	err = p.db.QueryRow(ctx, "select coalesce(max(id), 0) + 1 from transfers").Scan(&next)
	return next, err
}

// fence shuts out the earlier instance in the database. Unlike a SELECT, it waits for a commit that is under way.
func (p *program) fence(ctx context.Context) (stored sekali.Token, err error) {
	step("recovered")
	err = p.db.QueryRow(ctx, `insert into sekali_txn (id, generation) values ($1, 1)
		on conflict (id) do update set generation = sekali_txn.generation + 1
		returning generation, coalesce(token, '')`, txnID).Scan(&p.generation, &stored)
	if err == nil {
		step("fenced")
	}
	return stored, err
}

// book writes one transfer as a row, and as a debit and a credit in the topic.
func (p *program) book(n int) error {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	payer, payee, cents, reference := n%7, (n+3)%7, 100*n, rand.Text()
	entry := func(account, cents int) sekali.Record {
		value := fmt.Appendf(nil, "%d %d %d %s", n, account, cents, reference)
		return sekali.Record{Key: fmt.Append(nil, account), Value: value}
	}

	sql, err := p.db.Begin(ctx)
	if err != nil {
		return err
	}
	_, err = sql.Exec(ctx, "insert into transfers values ($1, $2, $3, $4, $5)", n, payer, payee, cents, reference)
	if err != nil {
		return err
	}
	step("inserted")

	err = p.writer.Transact(ctx, func(tx *sekali.Tx) error {
		if _, err := tx.Append(ctx, topic, entry(payer, -cents), entry(payee, cents)); err != nil {
			return err
		}
		step("sent")

		token, err := tx.Prepare(ctx)
		if err != nil {
			return err
		}
		step("prepared")
		return p.decide(ctx, sql, token)
	})
	if err == nil {
		step("committed")
	}
	return err
}

// decide commits the database's transaction with the token in it.
func (p *program) decide(ctx context.Context, sql pgx.Tx, token sekali.Token) error {
	changed, err := sql.Exec(ctx, "update sekali_txn set token = $1 where id = $2 and generation = $3",
		token, txnID, p.generation)
	if err != nil {
		return err
	}
	if changed.RowsAffected() != 1 {
		return errors.New("another instance has taken over")
	}
	step("stored")

	if err := sql.Commit(ctx); err != nil {
		return err
	}
	step("decided")
	return nil
}

// step prints the step that is done. With TRANSFER_STEPWISE set it then waits for a line, so that ../check can act.
func step(name string) {
	fmt.Println(name)
	if os.Getenv("TRANSFER_STEPWISE") != "" {
		_, _ = fmt.Scanln() // at the end of the input the program runs on
	}
}
