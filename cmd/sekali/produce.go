package main

import (
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"time"

	"sekali/batch"
	"sekali/internal/base/proc"
	"sekali/internal/base/units"
	"sekali/internal/cli/produce"
	"sekali/internal/cli/recordio"
	"sekali/internal/front"
)

// produceCmd writes standard input to a topic.
type produceCmd struct {
	clientFlags
	Topic       string   `arg:"" optional:"" name:"topic" help:"It is created if the broker allows that."`
	TopicFlag   string   `name:"topic" short:"t" placeholder:"TOPIC" help:"The topic, as other tools name it."`
	Key         string   `name:"key" short:"k" help:"Key of every record."`
	KeySep      string   `name:"key-separator" short:"K" help:"${produce_separator}"`
	IDFromKey   bool     `name:"id-from-key" help:"${produce_id_from_key}"`
	Header      []string `name:"header" short:"H" sep:"none" placeholder:"NAME=VALUE" help:"${produce_header}"`
	NotBefore   *string  `name:"not-before" placeholder:"TIME" help:"${produce_not_before}"`
	Partition   int32    `name:"partition" short:"p" default:"-1" help:"Partition to write to; -1: by key, else spread."`
	Acks        string   `name:"acks" enum:"all,-1,1,0" default:"all" help:"${produce_acks}"`
	Compression string   `name:"compression" short:"z" enum:"${codecs}" default:"none" help:"${produce_compression}"`
	JSON        bool     `name:"json" xor:"form" help:"Each line is a JSON object as consume --json writes it."`
	Any         bool     `name:"any-partition" help:"With --json: ignore the partition that a line names."`
	Raw         bool     `name:"raw" xor:"form" help:"${produce_raw}"`
	LineMax     int      `name:"max-line" type:"size" placeholder:"SIZE" help:"${produce_line}"`
	Quiet       bool     `name:"quiet" short:"q" help:"Only warnings and errors on standard error."`

	Txn        bool          `name:"transaction" aliases:"txn,transactional" help:"${produce_transaction}"`
	TxnID      *string       `name:"transactional-id" placeholder:"ID" help:"${produce_id}"`
	TxnTimeout time.Duration `name:"transaction-timeout" default:"1m" help:"${produce_txn_timeout}"`
}

// Validate is called by the parser, so what it rejects is a usage error.
func (c *produceCmd) Validate() error {
	switch {
	case (c.Topic == "") == (c.TopicFlag == ""):
		return errors.New(`expected one "<topic>"`)
	case c.Key != "" && c.KeySep != "":
		return errors.New("--key would discard the keys that --key-separator reads; leave out one of the two")
	case c.IDFromKey && c.Key == "" && c.KeySep == "" && !c.JSON:
		return errors.New("--id-from-key needs keys: give --key-separator, --json or --key")
	case c.TxnID != nil && *c.TxnID == "":
		return errors.New("--transactional-id is empty")
	case (c.Txn || c.TxnID != nil) && produceAcks[c.Acks] != -1:
		return errors.New("a transaction needs --acks all")
	case c.LineMax < 0 || c.LineMax > 1<<30:
		return errors.New("--max-line is a size of at most 1GiB")
	case c.TxnTimeout < time.Millisecond:
		return errors.New("--transaction-timeout must be at least 1ms")
	}
	return nil
}

var (
	produceAcks   = map[string]int16{"all": -1, "-1": -1, "1": -1, "0": 0}
	produceCodecs = map[string]uint8{
		"none": batch.None, "gzip": batch.Gzip, "snappy": batch.Snappy, "lz4": batch.LZ4, "zstd": batch.Zstd,
	}
)

func (c *produceCmd) config(n *notices) (produce.Config, error) {
	conf := produce.Config{
		Topic: c.Topic + c.TopicFlag, Acks: produceAcks[c.Acks], Codec: produceCodecs[c.Compression], Timeout: c.Timeout,
		Input: recordio.Input{JSON: c.JSON, Raw: c.Raw, KeySeparator: c.KeySep, Partition: c.Partition,
			AnyPartition: c.Any},
		TransactionTimeout: c.TxnTimeout, LineMax: c.LineMax, Memory: proc.Memory(), Notice: n.say, IDFromKey: c.IDFromKey,
	}
	conf.Created = func(partitions int) {
		if !c.Quiet {
			n.say(fmt.Sprintf("created topic %s with %d partitions", conf.Topic, partitions))
		}
	}
	if c.Key != "" {
		conf.Input.Key = []byte(c.Key)
	}
	if c.TxnID != nil {
		conf.TransactionalID = *c.TxnID
	} else if c.Txn {
		conf.TransactionalID = "sekali-produce-" + strings.ToLower(rand.Text())
	}
	var err error
	if conf.Input.Headers, err = recordio.ParseHeaders(c.Header); err != nil {
		return conf, fmt.Errorf("--header: %w", err)
	}
	if c.NotBefore != nil {
		h, err := notBeforeHeader(*c.NotBefore)
		if err != nil {
			return conf, fmt.Errorf("--not-before: %w", err)
		}
		conf.Input.Headers = append(conf.Input.Headers, batch.Header{Key: h.Name, Value: h.Value})
	}
	return conf, nil
}

// notBeforeHeader takes no bare number: seconds, or a delay without its sign, would pass for a time long ago.
func notBeforeHeader(text string) (front.Header, error) {
	at, err := time.Parse(time.RFC3339, text)
	if rest, ok := strings.CutPrefix(text, "+"); ok && !strings.HasPrefix(rest, "-") {
		var delay time.Duration
		delay, err = units.Duration(rest)
		at = time.Now().Add(delay)
	}
	if err != nil {
		err = fmt.Errorf("%.64q is neither a delay such as +10m nor a time such as 2030-01-31T09:00:00Z", text)
	}
	return front.NotBefore(at), err
}

// Run writes every line and waits for all acknowledgements. If it fails, it says which lines are stored.
func (c *produceCmd) Run(io streams) error {
	n := &notices{w: io.err}
	conf, err := c.config(n)
	if err != nil {
		return err
	}
	io.throttles.notify(n.say)
	ctx, stop := interruptible()
	defer stop()

	if conf.Acks == -1 { // otherwise the next leader could not tell that it has a batch already
		c.repeatAtSuccessor()
	}
	cl, err := c.client(append(conf.ClientOptions(), c.transferTime())...)
	if err != nil {
		return err
	}
	defer cl.Close()
	if err := c.ping(ctx, cl); err != nil {
		return err
	}
	begin := time.Now()
	result, err := produce.Run(ctx, cl, conf, io.in)
	n.close()
	if result.Conflicts > 0 && (err == nil || conf.TransactionalID == "") {
		fmt.Fprintf(io.err, "sekali: warning: %s not stored, first on line %d: the message id is stored with another key "+
			"or value, and the topic has sekali.dedup.on.conflict=drop; another message needs an id of its own\n",
			counted(result.Conflicts, "record was", "records were"), result.FirstConflict)
	}
	if !c.Quiet && (err == nil || conf.TransactionalID == "") {
		if result.Doubtful > 0 {
			fmt.Fprintf(io.err, "sekali: between %d and %d records were duplicates by message id, and not stored again\n",
				result.Duplicates, result.Duplicates+result.Doubtful)
		} else if result.Duplicates > 0 {
			fmt.Fprintln(io.err, "sekali:", counted(result.Duplicates, "record was a duplicate", "records were duplicates"),
				"by message id, and not stored again")
		}
		fmt.Fprintln(io.err, closingLine(result, conf.Acks, time.Since(begin).Round(time.Millisecond)))
	}
	if err == nil {
		return nil
	}
	stored := "stored"
	if conf.Acks == 0 {
		stored = "sent"
	}
	return fmt.Errorf("produce to %s: %w\n%s", cell(conf.Topic), err, result.Report(stored))
}

func closingLine(r *produce.Result, acks int16, took time.Duration) string {
	if acks == 0 {
		return fmt.Sprintf("%d records, %d bytes sent in %v, nobody answers with --acks 0", r.Records, r.Bytes, took)
	}
	line := fmt.Sprintf("%d records, %d bytes acknowledged in %v over %d partitions", r.Records, r.Bytes, took,
		r.Partitions())
	if r.Transaction == produce.Committed {
		line += ", committed in one transaction"
	}
	return line
}
