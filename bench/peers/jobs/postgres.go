package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
)

// nobody is the user that runs PostgreSQL in place of root, which it refuses.
const nobody = 65534

func postgresCommand(ctx context.Context, program string, args ...string) *exec.Cmd {
	if found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/" + program); len(found) > 0 { // as on Debian
		program = found[len(found)-1]
	}
	if os.Getuid() != 0 {
		return exec.CommandContext(ctx, program, args...)
	}

	as := []string{"--reuid", fmt.Sprint(nobody), "--regid", fmt.Sprint(nobody), "--clear-groups", program}
	return exec.CommandContext(ctx, "setpriv", append(as, args...)...)
}

func (b *bench) startPostgres(ctx context.Context) error {
	dir, port, err := b.place(ctx)
	if err == nil && os.Getuid() == 0 {
		err = os.Chown(dir, nobody, nobody)
	}
	if err != nil {
		return err
	}

	setUp := postgresCommand(ctx, "initdb", "--auth=trust", "--username=jobs", "data")
	setUp.Dir = dir
	if out, err := setUp.CombinedOutput(); err != nil {
		return fmt.Errorf("initdb, of Debian's package postgresql: %w: %s", err, out)
	}

	db, err := pgxpool.New(ctx, "host=127.0.0.1 user=jobs dbname=postgres sslmode=disable pool_max_conns=32 port="+port)
	if err != nil {
		return err
	}
	server := postgresCommand(ctx, "postgres", "-D", "data", "-h", "127.0.0.1", "-p", port, "-k", dir)
	err = b.serve(ctx, server, dir, func() error { return db.Ping(ctx) })

	b.closers = append(b.closers, func() error {
		db.Close()
		return nil
	})
	b.sides = append(b.sides, side{"PostgreSQL", peer, func(ctx context.Context, l load) (*queue, error) {
		return table{db, l}.fill(ctx)
	}})
	return err
}

// table is a queue in PostgreSQL.
type table struct {
	db *pgxpool.Pool
	load
}

func (t table) fill(ctx context.Context) (*queue, error) {
	size := t.peerBacklog()
	_, errCreate := t.db.Exec(ctx, `
		CREATE TABLE job (n bigint PRIMARY KEY, payload bytea, deliveries int DEFAULT 0, lock_end timestamptz);
		CREATE INDEX ready ON job (n) WHERE lock_end IS NULL;
		CREATE TABLE result (n bigserial PRIMARY KEY, payload bytea)`)

	rows := pgx.CopyFromSlice(size, func(n int) ([]any, error) { return []any{n, payload(n)}, nil })
	_, errCopy := t.db.CopyFrom(ctx, pgx.Identifier{"job"}, []string{"n", "payload"}, rows)
	_, errAnalyze := t.db.Exec(ctx, "ANALYZE job")

	finish := func(jobs int64) error {
		var left, outputs int64
		err := t.db.QueryRow(ctx, "SELECT (SELECT count(*) FROM job), count(*) FROM result").Scan(&left, &outputs)
		_, errDrop := t.db.Exec(ctx, "DROP TABLE job, result")
		return errors.Join(err, errDrop, t.checkCounts(jobs, int64(size)-left, outputs))
	}
	return &queue{size: size, work: workOn(t, t.jobs), finish: finish}, errors.Join(errCreate, errCopy, errAnalyze)
}

func (t table) take(ctx context.Context, most int) ([]delivery, error) {
	rows, err := t.db.Query(ctx, `
		UPDATE job SET deliveries = deliveries + 1, lock_end = now() + interval '30 seconds'
		WHERE n = ANY (ARRAY (SELECT n FROM job WHERE lock_end IS NULL ORDER BY n LIMIT $1 FOR UPDATE SKIP LOCKED))
		RETURNING payload`, most)
	if err != nil {
		return nil, err
	}

	return pgx.CollectRows(rows, func(row pgx.CollectableRow) (d delivery, _ error) {
		err := row.Scan(&d.payload)
		return d, err
	})
}

func (t table) confirm(ctx context.Context, d delivery) (err error) {
	const remove = "DELETE FROM job WHERE n = $1 AND deliveries = 1"
	if !t.hasOutput {
		_, err = t.db.Exec(ctx, remove, numberOf(d.payload))
		return err
	}

	_, err = t.db.Exec(ctx, "WITH own AS ("+remove+" RETURNING n) INSERT INTO result (payload) SELECT $2 FROM own",
		numberOf(d.payload), d.payload)
	return err
}
