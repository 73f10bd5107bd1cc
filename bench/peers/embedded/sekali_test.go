package embedded_test

import (
	"context"
	"errors"
	"time"

	"sekali"
)

const topic = "log"

// sekaliStore has the default settings, with which every append is flushed.
type sekaliStore struct {
	*sekali.DB
	ctx    context.Context // has a deadline, as the calls of most programs do
	cancel context.CancelFunc
}

func (s sekaliStore) Close() error {
	s.cancel()
	return s.DB.Close()
}

func openSekali(dir string, _ mode) (store, error) {
	db, err := sekali.Open(context.Background(), dir, sekali.Options{})
	if err != nil {
		return nil, err
	}
	if err := db.EnsureTopic(context.Background(), topic, 1, nil); err != nil {
		return nil, errors.Join(err, db.Close())
	}

	ctx, cancel := context.WithTimeout(context.Background(), 24*time.Hour)
	return sekaliStore{db, ctx, cancel}, nil
}

// patientStore appends without a deadline, which none of the peers' writes has.
type patientStore struct{ sekaliStore }

func openPatient(dir string, m mode) (store, error) {
	s, err := openSekali(dir, m)
	if err != nil {
		return nil, err
	}
	return patientStore{s.(sekaliStore)}, nil
}

func (s patientStore) writer() func([][]byte) error { return s.writerUnder(context.Background()) }

func (s sekaliStore) writer() func([][]byte) error {
	ctx, cancel := context.WithCancel(s.ctx) // each goroutine has a context of its own
	context.AfterFunc(s.ctx, cancel)
	return s.writerUnder(ctx)
}

func (s sekaliStore) writerUnder(ctx context.Context) func([][]byte) error {
	var records []sekali.Record
	return func(values [][]byte) error {
		records = records[:0]
		for _, v := range values {
			records = append(records, sekali.Record{Value: v})
		}
		_, err := s.Append(ctx, topic, records...)
		return err
	}
}

func (s sekaliStore) unwaited() (add func([]byte) error, flush func() error) {
	ctx := s.ctx
	a := s.Appender(ctx, topic, sekali.AppenderOptions{})
	add = func(value []byte) error {
		_, err := a.Append(ctx, sekali.Record{Value: value})
		return err
	}
	return add, func() error { return a.Flush(ctx) }
}

var errEnough = errors.New("the reader has enough")

func (s sekaliStore) scan(owned bool, fn func([]byte) bool) error {
	ctx := s.ctx
	if owned {
		for r, err := range s.ReadTopic(ctx, topic) {
			if err != nil || !fn(r.Value) {
				return err
			}
		}
		return nil
	}
	_, err := s.Scan(ctx, sekali.Position{Topic: topic, Offset: -1}, sekali.ScanOptions{}, func(r *sekali.Lent) error {
		if !fn(r.Value) {
			return errEnough
		}
		return nil
	})
	if errors.Is(err, errEnough) {
		return nil
	}
	return err
}
