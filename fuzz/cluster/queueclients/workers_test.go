package queueclients

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"sekali"
	"sekali/internal/localcluster"
)

// Each worker copies values to the output, but rejects those that begin with poison. It sleeps past its lock at every
// sleepEvery-th record. Worker.java has the same numbers.
const (
	poison     = "poison"
	lock       = time.Second
	sleepEvery = 20
)

// score counts a worker's transactions.
type score struct{ committed, lockLost int64 }

// crew is a worker in Go, one over HTTP and one in Java.
type crew struct {
	site
	db                  *sekali.DB
	committed, lockLost [2]atomic.Int64
	jvm                 *localcluster.Process
	javaLog             string
}

// A step takes one record, calls work, and reports whether it has committed an output.
type step func(ctx context.Context, work func()) (bool, error)

func (s site) hire(httpAddr string) *crew {
	c := &crew{site: s, db: s.connect(), javaLog: filepath.Join(s.TempDir(), "java.log")}
	var running sync.WaitGroup
	for i, next := range []step{inGo(c.db), overHTTP("http://" + httpAddr + "/v1/")} {
		running.Go(func() { c.repeat(i, next) })
	}
	s.Cleanup(running.Wait)
	c.startJava()
	return c
}

func (c *crew) startJava() {
	var err error
	c.jvm, err = localcluster.Launch(c.java("testdata/Worker.java", c.bootstrap()), c.javaLog)
	c.ok(err)
	c.Cleanup(c.jvm.Kill)
}

func (c *crew) repeat(worker int, next step) {
	for taken := 0; c.ctx.Err() == nil; {
		committed, err := next(c.ctx, func() {
			if taken++; taken%sleepEvery == 0 {
				time.Sleep(lock * 3 / 2)
			}
		})
		switch {
		case errors.Is(err, sekali.ErrLockLost):
			c.lockLost[worker].Add(1)
		case err != nil:
			time.Sleep(100 * time.Millisecond) // a node is down
		case committed:
			c.committed[worker].Add(1)
		}
	}
}

func (c *crew) scores() map[string]score {
	c.ok(c.jvm.Alive())
	log, err := os.ReadFile(c.javaLog)
	c.ok(err)
	lines := func(text string) int64 { return int64(bytes.Count(log, []byte(text+"\n"))) }
	return map[string]score{
		"Go":   {c.committed[0].Load(), c.lockLost[0].Load()},
		"HTTP": {c.committed[1].Load(), c.lockLost[1].Load()},
		"Java": {lines("COMMITTED"), lines("LOCK LOST")},
	}
}

func inGo(db *sekali.DB) step {
	var w *sekali.Writer
	return func(ctx context.Context, work func()) (_ bool, err error) {
		if w == nil {
			w, err = db.Writer(ctx, "go")
			return false, err
		}
		jobs, err := db.Take(ctx, group, input, sekali.TakeOptions{Wait: time.Second})
		if len(jobs) == 0 {
			return false, err
		}
		if bytes.HasPrefix(jobs[0].Value, []byte(poison)) {
			return false, db.Reject(ctx, jobs[0].Receipt)
		}
		work()
		return true, w.Transact(ctx, func(tx *sekali.Tx) error {
			if _, err := tx.Append(ctx, output, sekali.Record{Value: jobs[0].Value}); err != nil {
				return err
			}
			return tx.Accept(ctx, jobs[0].Receipt)
		})
	}
}

type object = map[string]any

func overHTTP(base string) step {
	return func(ctx context.Context, work func()) (bool, error) {
		taken, err := post(ctx, base+"queues/"+group+"/take", object{"topic": input, "wait_ms": 1000})
		if len(taken.Records) == 0 {
			return false, err
		}
		job := taken.Records[0]
		if strings.HasPrefix(job.Value, poison) {
			_, err = post(ctx, base+"queues/"+group+"/reject", object{"receipts": []string{job.Receipt}})
			return false, err
		}
		work()
		_, err = post(ctx, base+"writes", object{"accept": []string{job.Receipt},
			"writes": []object{{"topic": output, "records": []object{{"value": job.Value}}}}})
		return true, err
	}
}

type response struct {
	Code    string // of a problem
	Records []struct{ Value, Receipt string }
}

func post(ctx context.Context, url string, body object) (r response, _ error) {
	text, err := json.Marshal(body)
	if err != nil {
		return r, err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(text))
	if err != nil {
		return r, err
	}
	req.Header.Set("Content-Type", "application/json")
	if body["writes"] != nil {
		req.Header.Set("Idempotency-Key", rand.Text())
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return r, err
	}
	err = errors.Join(json.NewDecoder(resp.Body).Decode(&r), resp.Body.Close())
	switch {
	case r.Code == "lock-lost":
		return r, sekali.ErrLockLost
	case resp.StatusCode >= http.StatusBadRequest:
		return r, errors.New(resp.Status)
	case resp.StatusCode == http.StatusNoContent:
		return r, nil
	}
	return r, err
}
