// Command transfer books transfers in a PostgreSQL table and in a topic, both or neither. It uses a stock transactional
// producer and the commands sekali txn recover, prepare and complete (docs/prepared-transactions.md).
//
// After any error it exits with 1 and must be started again: the start settles whatever was left in doubt.
package main

import (
	"context"
	"crypto/rand"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5"
)

const (
	txnID   = "transfers"
	topic   = "ledger"
	timeout = 20 * time.Second // of the start, and of one transfer
)

// program is one instance. An instance that starts later fences it, in the database and at the broker.
type program struct {
	db         *pgx.Conn
	producer   producer
	claim      string // fences at the broker
	generation int64  // fences in the database
}

func main() {
	client := flag.String("client", "franz-go", "the producer: franz-go or librdkafka")
	flag.Parse()
	last, err := strconv.Atoi(flag.Arg(0))
	if err != nil || producers[*client] == nil {
		log.Fatal("usage: DATABASE_URL=... SEKALI_BOOTSTRAP=... transfer [-client franz-go|librdkafka] LAST-TRANSFER")
	}
	if err := run(*client, last); err != nil {
		log.Fatal(err) // the database rolls back; the next start ends the producer's transaction
	}
}

func run(client string, last int) error {
	var p program
	next, err := p.start(client)
	for ; err == nil && next <= last; next++ {
		err = p.book(next)
	}
	return err
}

// start settles what an earlier instance left behind, and returns the number of the first transfer to book.
func (p *program) start(client string) (next int, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	if p.db, err = pgx.Connect(ctx, os.Getenv("DATABASE_URL")); err != nil {
		return 0, err
	}
	// The database's commit is the decision, so it must be durable.
	if _, err = p.db.Exec(ctx, "set synchronous_commit = on"); err != nil {
		return 0, err
	}

	// 1. Fence the earlier producer. A prepared transaction is kept.
	var kept string
	if p.claim, kept, err = recoverTxn(ctx); err != nil {
		return 0, err
	}
	step("recovered")

	// 2. Fence the earlier instance in the database. Unlike a SELECT, this waits for a commit that is under way.
	var stored string
	err = p.db.QueryRow(ctx, `insert into sekali_txn (id, generation) values ($1, 1)
		on conflict (id) do update set generation = sekali_txn.generation + 1
		returning generation, coalesce(token, '')`, txnID).Scan(&p.generation, &stored)
	if err != nil {
		return 0, err
	}
	step("fenced")

	// 3. Follow the database's decision. Name the kept token, never the stored one.
	if kept != "" {
		if err := completeTxn(ctx, kept, kept == stored); err != nil {
			return 0, err
		}
	}
	step("completed")

	// 4. Only now initialise the producer, and read any input.
	if p.producer, err = producers[client](ctx, os.Getenv("SEKALI_BOOTSTRAP")); err != nil {
		return 0, err
	}
	step("initialised")
	err = p.db.QueryRow(ctx, "select coalesce(max(id), 0) + 1 from transfers").Scan(&next)
	return next, err
}

// book writes one transfer as a row, and as a debit and a credit in the topic.
func (p *program) book(n int) error {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	payer, payee, cents, reference := n%7, (n+3)%7, 100*n, rand.Text()

	tx, err := p.db.Begin(ctx)
	if err != nil {
		return err
	}
	if err := p.producer.begin(); err != nil {
		return err
	}
	_, err = tx.Exec(ctx, "insert into transfers values ($1, $2, $3, $4, $5)", n, payer, payee, cents, reference)
	if err != nil {
		return err
	}
	step("inserted")

	entry := func(account, cents int) record {
		return record{strconv.Itoa(account), fmt.Sprintf("%d %d %d %s", n, account, cents, reference)}
	}
	if err := p.producer.send(ctx, entry(payer, -cents), entry(payee, cents)); err != nil {
		return err
	}
	step("sent")

	token, err := prepareTxn(ctx, p.claim)
	if err != nil {
		return err
	}
	step("prepared")

	changed, err := tx.Exec(ctx, "update sekali_txn set token = $1 where id = $2 and generation = $3",
		token, txnID, p.generation)
	if err != nil {
		return err
	}
	if changed.RowsAffected() != 1 {
		return errors.New("another instance has taken over")
	}
	step("stored")

	if err := tx.Commit(ctx); err != nil {
		return err
	}
	step("decided")

	if err := p.producer.commit(ctx); err != nil {
		return err
	}
	step("committed")
	return nil
}

// step prints the step that is done. With TRANSFER_STEPWISE set it then waits for a line, so that ../check can act.
func step(name string) {
	fmt.Println(name)
	if os.Getenv("TRANSFER_STEPWISE") != "" {
		_, _ = fmt.Scanln() // at the end of the input the program runs on
	}
}
