package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"sync"
	"time"

	"sekali/compat/corpus"
	"sekali/compat/record"
)

const (
	stayTime    = 2 * time.Minute  // long enough for the requests that clients send on timers, such as pushes of metrics
	stayBefore  = 10               // records before the writer's pause
	stayRecords = 2*stayBefore - 1 // one more would bring a second pause
	closeLimit  = 20 * time.Second // a close that waits for a response in vain takes 30 s
)

var badRequest = regexp.MustCompile(`.*bad request.*`)

// beginStays starts the scenario stay of all chosen clients, so that their pauses overlap.
func (b *bench) beginStays(ctx context.Context, all []client, chosen func(string) bool) {
	b.stays = map[string]func() (string, error){}
	var starting sync.Mutex
	for _, c := range all {
		if !chosen(c.name + "/stay") {
			continue
		}
		outcome := sync.OnceValues(func() (string, error) {
			starting.Lock() // many JVMs that start together would run into their own timeouts
			started := sync.OnceFunc(starting.Unlock)
			defer started()
			return b.stayAlone(ctx, c, started)
		})
		b.stays[c.name] = outcome
		go func() { _, _ = outcome() }()
	}
}

// stayAlone gives the client a daemon of its own, whose log shows if it closed a connection over a request. The client
// would just connect again.
func (b *bench) stayAlone(ctx context.Context, c client, started func()) (note string, err error) {
	own := &bench{}
	if own.dir, err = os.MkdirTemp(b.dir, "stay"); err != nil {
		return "", err
	}
	if own.daemon, err = startDaemon(b.daemon.binary, own.dir); err != nil {
		return "", err
	}
	if own.ref, err = newReference(own.daemon.addr); err == nil {
		note, err = own.stay(ctx, c, started)
		own.ref.close()
	}
	err = errors.Join(err, own.daemon.stop())
	log, unread := os.ReadFile(filepath.Join(own.dir, "sekali.log"))
	if line := badRequest.Find(log); line != nil {
		err = errors.Join(err, fmt.Errorf("the daemon logged: %s", line))
	}
	return note, errors.Join(err, unread)
}

// stay has a producer and a group's member exchange records, idle for stayTime, exchange more, and close.
func (b *bench) stay(ctx context.Context, c client, started func()) (string, error) {
	const topic = "stay"
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	c.idles, c.rejoins = stayTime, false
	written, want := c.able(corpus.Numbered(stayRecords)), contents{ends: make([]int64, corpus.Partitions)}
	for _, r := range written {
		want.ends[r.Partition]++
	}
	in, acked, got := b.file(topic, "in"), b.file(topic, "acks"), b.file(topic, "read")
	if err := errors.Join(record.Write(in, written), b.ref.create(ctx, topic)); err != nil {
		return "", err
	}
	reader := c.start(ctx, "group", b.ref.bootstrap, topic, want.endsText(), got)
	writer := c.start(ctx, "produce", b.ref.bootstrap, topic, "none", in, acked, fmt.Sprint(stayTime.Milliseconds()))
	if err := writer.waitLines(acked, stayBefore); err != nil {
		return "", fmt.Errorf("write: %w", err)
	}
	if err := reader.waitLines(got, stayBefore); err != nil {
		return "", fmt.Errorf("read: %w", err)
	}
	started()
	writerClose, err := writer.closing(acked)
	if err != nil {
		return "", fmt.Errorf("write: %w", err)
	}
	readerClose, err := reader.closing(got)
	if err != nil {
		return "", fmt.Errorf("read: %w", err)
	}
	if _, err := b.check(ctx, topic, written, acked); err != nil {
		return "", err
	}
	_, err = c.readInGroup(written, got)
	note := fmt.Sprintf("%d records once around a pause of %v; closed in %.1f s",
		len(written), stayTime, max(writerClose, readerClose).Seconds())
	return note, errors.Join(err, committed(ctx, b.ref, topic, want.ends))
}

// closing waits for the program's end, and gives the time since its last line in the file.
func (r *run) closing(path string) (time.Duration, error) {
	if err := r.wait(); err != nil {
		return 0, err
	}
	info, err := os.Stat(path)
	if err != nil {
		return 0, err
	}
	took := time.Since(info.ModTime())
	if took > closeLimit {
		return 0, fmt.Errorf("closing took %v", took.Round(time.Second))
	}
	return took, nil
}
