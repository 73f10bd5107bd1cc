// Command check starts PostgreSQL and a daemon, and runs a program that books transfers in both. At each step of the
// program it kills the program, the daemon or the database, or starts a second instance; then it compares the table
// with the topic. ../README.md states what the program must do.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"regexp"
	"syscall"
	"time"
)

// scenario is one fault at one step.
type scenario struct {
	left  string // an earlier instance was killed after this step; "": none was
	step  string
	fault string
}

func (s scenario) String() string {
	if s.left != "" {
		return fmt.Sprintf("%s/%s-after-%s", s.fault, s.step, s.left)
	}
	return s.fault + "/" + s.step
}

func scenarios() (all []scenario) {
	for _, fault := range []string{"program", "daemon", "database", "successor"} {
		for _, step := range []string{"initialised", "inserted", "sent", "prepared", "stored", "decided", "committed"} {
			all = append(all, scenario{"", step, fault})
		}
		for _, left := range []string{"stored", "decided"} { // in doubt: to be aborted, to be committed
			for _, step := range []string{"recovered", "fenced", "completed"} {
				all = append(all, scenario{left, step, fault})
			}
		}
	}
	return all
}

func main() {
	log.SetFlags(0)
	w := new(world)
	flag.StringVar(&w.sekali, "sekali", "", "the daemon's binary, which must be named sekali")
	flag.StringVar(&w.pgBin, "postgres", "", "the directory of initdb and postgres")
	flag.StringVar(&w.dir, "dir", "", "an existing directory for data and logs")
	flag.StringVar(&w.schema, "schema", "schema.sql", "the tables")
	only := flag.String("run", "", "only the scenarios that match this regular expression")
	flag.Parse()
	chosen, err := regexp.Compile(*only)
	if w.program = flag.Args(); err != nil || len(w.program) == 0 || w.sekali == "" || w.pgBin == "" || w.dir == "" {
		log.Fatal(errors.Join(err, errors.New("usage: check -sekali FILE -postgres DIR -dir DIR [-run RE] PROGRAM [ARG...]")))
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err = w.run(ctx, chosen)
	stop()
	if err != nil {
		log.Fatal("check: ", err)
	}
}

func (w *world) run(ctx context.Context, chosen *regexp.Regexp) error {
	defer w.close()
	if err := w.open(ctx); err != nil {
		return err
	}
	played := 0
	for _, s := range scenarios() {
		if !chosen.MatchString(s.String()) {
			continue
		}
		began := time.Now()
		if err := w.play(ctx, s); err != nil {
			return fmt.Errorf("%s: %w", s, err)
		}
		played++
		fmt.Printf("ok  %-36s %4.1f s\n", s, time.Since(began).Seconds())
	}
	if played == 0 {
		return errors.New("-run matches no scenario")
	}
	fmt.Printf("%d scenarios, %d transfers: the table and the topic agree\n", played, w.last)
	return nil
}

// play books three more transfers with one fault. A fault inside a transfer hits the one after a committed transfer,
// which with librdkafka has the same producer id and epoch.
func (w *world) play(ctx context.Context, s scenario) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel() // kills every instance that is left
	w.last += 3
	if s.left != "" {
		earlier, err := w.pausedAt(ctx, s.left)
		if err != nil {
			return err
		}
		earlier.kill()
	}
	p, err := w.pausedAt(ctx, s.step)
	if err != nil {
		return err
	}
	if err := w.compare(ctx, false); err != nil {
		return fmt.Errorf("before the fault: %w", err)
	}
	if err := w.strike(ctx, s.fault, p); err != nil {
		return err
	}
	if err := w.compare(ctx, false); err != nil {
		return fmt.Errorf("after the fault: %w", err)
	}
	if p, err = w.launch(ctx); err != nil {
		return err
	}
	if p.resume(); p.wait() != nil {
		return fmt.Errorf("the start after the fault: %w", p.wait())
	}
	return w.compare(ctx, true)
}

// strike applies a fault to a paused instance, and returns when no instance runs. Instances may fail.
func (w *world) strike(ctx context.Context, fault string, p *instance) error {
	switch fault {
	case "program":
		p.kill()
	case "successor":
		next, err := w.launch(ctx)
		if err != nil {
			return err
		}
		next.resume()
		select {
		case <-next.done:
		case <-next.steps: // a JVM takes a while to get there
		}
		select {
		case <-next.done:
		case <-time.After(time.Second): // it waits for a lock that the paused instance holds
		}
		p.resume()
		<-next.done
	default:
		server := map[string]*server{"daemon": w.daemon, "database": w.database}[fault]
		server.kill()
		p.resume() // its next step meets a server that is down
		if err := server.start(ctx); err != nil {
			return err
		}
	}
	<-p.done
	return ctx.Err()
}
