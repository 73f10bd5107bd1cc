package worker

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sekali"
)

const (
	partitions  = 4
	fewAccounts = 1000
)

// job is a backlog of payments. A worker adds each to its account's balance, and writes the new balance as its output.
// Amounts and balances have eight bytes.
type job struct {
	input    string
	accounts int
	payments int
	leadIn   int // the first payments, which are not timed
}

func newJob(accounts, leadIn, timed int) job {
	return job{input: "payments-" + rand.Text(), accounts: accounts, payments: leadIn + timed, leadIn: leadIn}
}

// payment is the ith of the job. The first ones name each account once, and the others are scattered.
func (j job) payment(i int) (account int, amount uint64) {
	account = i
	if i >= j.accounts {
		account = int(uint64(i) * 0x9E3779B97F4A7C15 >> 33 % uint64(j.accounts))
	}
	return account, uint64(i%100 + 1)
}

const keyPrefix = "acct"

func keyOf(account int) []byte { return fmt.Appendf(nil, "%s%08d", keyPrefix, account) }

func encode(cents uint64) []byte { return binary.BigEndian.AppendUint64(nil, cents) }

// fill creates the input. A stock producer writes it, so that all sides read the same kind of batches.
func (j job) fill(ctx context.Context, s *site) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()

	if err := s.CreateTopic(ctx, j.input, partitions, nil); err != nil {
		return err
	}
	producer, err := s.client(kgo.DefaultProduceTopic(j.input), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.MaxBufferedRecords(40_000))
	if err != nil {
		return err
	}
	defer producer.Close()

	first := kgo.AbortingFirstErrPromise(producer)
	for i := range j.payments {
		account, amount := j.payment(i)
		producer.Produce(ctx, &kgo.Record{Key: keyOf(account), Value: encode(amount)}, first.Promise())
	}
	return first.Err()
}

// book is the job on sekali.
func book(tx *sekali.Tx, output string, payments []sekali.Stored) error {
	for _, p := range payments {
		key, balance := string(p.Key), binary.BigEndian.Uint64(p.Value)
		old, err := tx.Get(key)
		if err != nil {
			return err
		}
		if old != nil {
			balance += binary.BigEndian.Uint64(old)
		}

		value := encode(balance)
		if err := tx.Put(key, value); err != nil {
			return err
		}
		tx.Add(output, sekali.Record{Key: p.Key, Value: value})
	}
	return nil
}

// tally sums up the outputs of an account.
type tally struct{ count, last, sum uint64 }

func (t *tally) add(balance uint64) { *t = tally{t.count + 1, balance, t.sum + balance} }

// check compares the committed output with what the payments give one after another.
func (j job) check(ctx context.Context, s *site, output string) error {
	got := make([]tally, j.accounts)
	err := s.readAll(ctx, output, func(r *kgo.Record) error {
		account, err := strconv.ParseUint(strings.TrimPrefix(string(r.Key), keyPrefix), 10, 31)
		if err != nil || int(account) >= j.accounts || len(r.Value) != 8 {
			return fmt.Errorf("the output has the key %q with the value %q", r.Key, r.Value)
		}
		got[account].add(binary.BigEndian.Uint64(r.Value))
		return nil
	})
	if err != nil {
		return err
	}

	want := make([]tally, j.accounts)
	for i := range j.payments {
		account, amount := j.payment(i)
		want[account].add(want[account].last + amount)
	}
	for account := range want {
		if got[account] != want[account] {
			return fmt.Errorf("the balances of %s are %+v, not %+v", keyOf(account), got[account], want[account])
		}
	}
	return nil
}

// readAll passes the committed records of a topic to use. No transaction may be open.
func (s *site) readAll(ctx context.Context, topic string, use func(*kgo.Record) error) error {
	var ends kadm.ListedOffsets
	err := s.Await(ctx, func() (err error) {
		ends, err = s.admin.ListEndOffsets(ctx, topic)
		return errors.Join(err, ends.Error())
	})
	if err != nil {
		return err
	}

	// A partition ends with a marker, which tells the reader that it has all.
	reader, err := s.client(kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.KeepControlRecords(), kgo.FetchMaxWait(100*time.Millisecond))
	if err != nil {
		return err
	}
	defer reader.Close()

	unread := map[int32]int64{}
	ends.Each(func(end kadm.ListedOffset) {
		if end.Offset > 0 {
			unread[end.Partition] = end.Offset
		}
	})
	for len(unread) > 0 {
		fetches := reader.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return err
		}

		for r := range fetches.RecordsAll() {
			if r.Offset+1 >= unread[r.Partition] {
				delete(unread, r.Partition)
			}
			if r.Attrs.IsControl() {
				continue
			}
			if err := use(r); err != nil {
				return err
			}
		}
	}
	return nil
}
