package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime/debug"
	"slices"
	"syscall"
	"time"

	"sekali/internal/cli/consume"
	"sekali/internal/cli/recordio"
	"sekali/internal/front/search"
)

// consumeCmd writes the records of topics to standard output.
type consumeCmd struct {
	clientFlags
	Topics    []string `arg:"" optional:"" name:"topic"`
	TopicFlag []string `name:"topic" short:"t" placeholder:"TOPIC" help:"A topic, as other tools name it."`
	Group     *string  `name:"group" short:"g" aliases:"G" placeholder:"GROUP" help:"${consume_group}"`
	Queue     *string  `name:"queue" placeholder:"GROUP" help:"${consume_queue}"`
	Partition []int32  `name:"partition" short:"p" help:"Partition to read; may be repeated. All, if none is named."`
	From      string   `name:"from" short:"o" aliases:"offset" default:"start" help:"${consume_from}"`
	Beginning bool     `name:"from-beginning" help:"The same as --from start."`
	Count     int64    `name:"count" short:"n" aliases:"c,num,max-messages" help:"Stop after so many records."`
	AtEnd     bool     `name:"exit-at-end" short:"e" help:"Stop at what was the end when the command began."`
	Isolation string   `name:"isolation" enum:"${levels}" default:"read_committed" help:"${consume_isolation}"`
	JSON      bool     `name:"json" short:"J" help:"One JSON object a line."`
	Keys      bool     `name:"keys" help:"Key and a tab before each value."`
	Headers   bool     `name:"headers" help:"Headers and a tab before each value, as NAME=VALUE,…"`
	Format    *string  `name:"format" short:"f" placeholder:"FORMAT" help:"${consume_format}"`
	searchFlags

	output recordio.Output
	query  *search.Query // nil: no search
}

// Validate is called by the parser, so what it rejects is a usage error.
func (c *consumeCmd) Validate() error {
	switch {
	case len(c.Topics)+len(c.TopicFlag) == 0:
		return errors.New(`expected "<topic>"`)
	case c.Group != nil && *c.Group == "":
		return errors.New("--group is empty")
	case c.Group != nil && len(c.Partition) > 0:
		return errors.New("--partition cannot be used with --group: the group assigns the partitions")
	case c.Beginning && c.From != "start":
		return errors.New("--from-beginning cannot be used with --from")
	}
	if err := c.parseOutput(); err != nil {
		return err
	}
	if err := c.parseSearch(time.Now()); err != nil || c.Queue == nil {
		return err
	}
	switch {
	case *c.Queue == "":
		return errors.New("--queue is empty")
	case len(c.Topics)+len(c.TopicFlag) > 1:
		return errors.New("--queue takes one topic")
	case c.Group != nil || len(c.Partition) > 0 || c.query != nil:
		return errors.New("--queue cannot be used with --group, --partition or a search")
	case c.From != "start" || c.Isolation != "read_committed":
		return errors.New("--queue cannot be used with --from or --isolation: the queue's settings decide")
	}
	return nil
}

// Run reads until the end asked for, or until it is interrupted.
func (c *consumeCmd) Run(io streams) error {
	from, err := consume.ParsePosition(c.From, time.Now())
	if err != nil {
		return fmt.Errorf("--from %s: %w", cell(c.From), err)
	}
	conf := consume.Config{
		Topics:     slices.Compact(slices.Sorted(slices.Values(append(c.Topics, c.TopicFlag...)))),
		Partitions: c.Partition, From: from, Count: c.Count, AtEnd: c.AtEnd, Timeout: c.Timeout,
		Uncommitted: c.Isolation == "read_uncommitted", Dial: c.client, Notice: (&notices{w: io.err}).say,
	}
	if text := from.Warning(); text != "" {
		conf.Notice(text)
	}
	io.throttles.notify(conf.Notice)
	read, group := consume.Run, c.Group
	if c.Queue != nil {
		read, group = consume.RunQueue, c.Queue
	}
	if group != nil {
		if f, ok := io.out.(*os.File); ok && wasClosed(f) {
			return errors.New("standard output is closed, so the records would be committed and lost; " +
				"to discard them on purpose, write to >/dev/null")
		}
		conf.Group = *group
		// SIGPIPE would end the process before it has left the group, and the next member would have to wait.
		broken := make(chan os.Signal, 1)
		signal.Notify(broken, syscall.SIGPIPE)
		defer signal.Stop(broken)
	}
	ctx, stop := interruptible()
	defer stop()

	if c.Queue == nil { // a queue is read by the client of the Go API, which watches its own connections
		c.repeatAtSuccessor()
	}
	cl, err := c.client(c.transferTime())
	if err != nil {
		return err
	}
	defer cl.Close()
	if err := c.ping(ctx, cl); err != nil {
		return err
	}
	if !c.output.Escape && writesToTerminal(io.out) {
		c.output.Escape, c.output.Multiline = true, true
	}
	out := recordio.NewWriter(io.out, c.output)
	if c.query != nil {
		if os.Getenv("GOGC") == "" {
			defer debug.SetGCPercent(debug.SetGCPercent(searchGCPercent))
		}
		finder := consume.Finder{Config: conf, Query: *c.query, Out: out, Progress: progressLine(io.err)}
		return unwrapShards(finder.Run(ctx, cl))
	}
	if err = read(ctx, cl, conf, out); group != nil && errors.Is(err, syscall.EPIPE) {
		return exitError{128 + int(syscall.SIGPIPE)}
	}
	return unwrapShards(err)
}

// wasClosed reports whether a standard stream was closed when the process started. The Go runtime then opens the null
// device in its place for reading and writing, whereas a shell's > opens it for writing only.
func wasClosed(f *os.File) bool {
	info, err := f.Stat()
	null, nullErr := os.Stat(os.DevNull)
	if err != nil || nullErr != nil || !os.SameFile(info, null) {
		return false
	}
	_, err = f.Read(make([]byte, 1))
	return errors.Is(err, io.EOF)
}
