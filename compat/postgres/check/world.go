package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5"

	"sekali/internal/localcluster"
	"sekali/internal/testkit/porttest"
)

const topic = "ledger"

// world is the two servers and what has been booked in them.
type world struct {
	sekali, pgBin, dir, schema string
	program                    []string

	daemon, database *server
	bootstrap, url   string
	httpAddr         string
	programLog       *os.File
	instances        sync.WaitGroup
	last             int // the transfer up to which the program is to book
}

// server is a process that can be killed and started again.
type server struct {
	args    []string
	log     string
	user    *syscall.Credential
	death   syscall.Signal
	ready   func(context.Context) error
	process *localcluster.Process
}

func (s *server) start(ctx context.Context) (err error) {
	if s.process, err = localcluster.Launch(command(s.user, s.args...), s.log); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	defer context.AfterFunc(ctx, s.process.Kill)()
	return s.process.Await(time.Minute, func() error { return s.ready(ctx) })
}

func (s *server) kill() {
	if s != nil && s.process != nil {
		_ = s.process.Stop(s.death, time.Minute) // no clean exit is expected
	}
}

func command(as *syscall.Credential, args ...string) *exec.Cmd {
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Dir, cmd.SysProcAttr = "/", &syscall.SysProcAttr{Credential: as}
	return cmd
}

func run(as *syscall.Credential, args ...string) error {
	if out, err := command(as, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", args[0], err, out)
	}
	return nil
}

func (w *world) open(ctx context.Context) (err error) {
	for _, path := range []*string{&w.sekali, &w.pgBin, &w.dir} {
		if *path, err = filepath.Abs(*path); err != nil {
			return err
		}
	}
	if w.programLog, err = os.Create(filepath.Join(w.dir, "program.log")); err != nil {
		return err
	}
	if err := w.openDatabase(ctx); err != nil {
		return err
	}
	addrs, err := porttest.Free(2)
	if err != nil {
		return err
	}
	w.bootstrap, w.httpAddr = addrs[0], addrs[1]
	serve := localcluster.Serve(w.sekali, filepath.Join(w.dir, "data"), w.bootstrap,
		"transaction.two.phase.commit.enable=true", "transaction.state.log.num.partitions=2",
		"offsets.topic.num.partitions=2")
	w.daemon = &server{
		args: append(serve.Args, "--http", w.httpAddr),
		log:  filepath.Join(w.dir, "sekali.log"), death: syscall.SIGKILL,
		ready: func(context.Context) error { return run(nil, w.sekali, "txn", "list", "-b", w.bootstrap) },
	}
	if err := w.daemon.start(ctx); err != nil {
		return err
	}
	return run(nil, w.sekali, "topic", "create", topic, "--partitions", "3", "-b", w.bootstrap)
}

// databaseUser is nil unless this process is root, as whom PostgreSQL does not run.
func databaseUser() (*syscall.Credential, error) {
	if os.Geteuid() != 0 {
		return nil, nil
	}
	u, err := user.Lookup("postgres")
	if err != nil {
		return nil, fmt.Errorf("as root, the server needs the user of Debian's package postgresql: %w", err)
	}
	uid, errUID := strconv.ParseUint(u.Uid, 10, 32)
	gid, errGID := strconv.ParseUint(u.Gid, 10, 32)
	return &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}, errors.Join(errUID, errGID)
}

func (w *world) openDatabase(ctx context.Context) error {
	as, err := databaseUser()
	if err != nil {
		return err
	}
	home, password := filepath.Join(w.dir, "postgres"), rand.Text()
	secret, data := filepath.Join(home, "password"), filepath.Join(home, "data")
	if err := errors.Join(os.Mkdir(home, 0o700), os.WriteFile(secret, []byte(password), 0o600)); err != nil {
		return err
	}
	if as != nil {
		uid, gid := int(as.Uid), int(as.Gid)
		if err := errors.Join(os.Chmod(w.dir, 0o711), os.Chown(home, uid, gid), os.Chown(secret, uid, gid)); err != nil {
			return err
		}
	}
	err = run(as, filepath.Join(w.pgBin, "initdb"), "-D", data, "-U", "example", "-A", "scram-sha-256", "--pwfile", secret,
		"--no-locale", "--no-sync")
	if err != nil {
		return err
	}
	addrs, err := porttest.Free(1)
	if err != nil {
		return err
	}
	_, port, _ := strings.Cut(addrs[0], ":")
	w.url = fmt.Sprintf("postgres://example:%s@127.0.0.1:%s/postgres?sslmode=disable", password, port)
	w.database = &server{
		args: []string{filepath.Join(w.pgBin, "postgres"), "-D", data, "-h", "127.0.0.1", "-p", port, "-k", ""},
		log:  filepath.Join(w.dir, "postgres.log"), user: as,
		death: syscall.SIGQUIT, // ends the backends too, without a checkpoint: the next start is a crash recovery
		ready: func(ctx context.Context) error { return w.sql(ctx, func(*pgx.Conn) error { return nil }) },
	}
	if err := w.database.start(ctx); err != nil {
		return err
	}
	schema, err := os.ReadFile(w.schema)
	if err != nil {
		return err
	}
	return w.sql(ctx, func(db *pgx.Conn) error {
		_, err := db.Exec(ctx, string(schema))
		return err
	})
}

func (w *world) sql(ctx context.Context, fn func(*pgx.Conn) error) error {
	db, err := pgx.Connect(ctx, w.url)
	if err != nil {
		return err
	}
	return errors.Join(fn(db), db.Close(ctx))
}

func (w *world) close() {
	w.instances.Wait()
	w.daemon.kill()
	w.database.kill()
	_ = w.programLog.Close() // nothing is buffered
}
