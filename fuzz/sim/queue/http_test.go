package queue

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"

	"sekali/internal/front"
)

type object = map[string]any

// httpWorker uses the HTTP API of one node.
type httpWorker struct {
	w *world
	*http.Transport
}

func newHTTPWorker(_ context.Context, c client) (worker, error) {
	return httpWorker{c.p.w, &http.Transport{DialContext: c.p.web.Dial}}, nil
}

func (k httpWorker) close() { k.CloseIdleConnections() }

func (k httpWorker) post(ctx context.Context, path, key string, body object, into any) error {
	text, err := json.Marshal(body)
	if err != nil {
		return err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://127.0.0.1"+path, bytes.NewReader(text))
	if err != nil {
		return err
	}
	if req.Header.Set("Content-Type", "application/json"); key != "" {
		req.Header.Set("Idempotency-Key", key)
	}
	resp, err := k.RoundTrip(req)
	if err != nil {
		return err
	}
	text, err = io.ReadAll(resp.Body)
	switch err = errors.Join(err, resp.Body.Close()); {
	case err != nil:
		return err
	case resp.StatusCode == http.StatusConflict && bytes.Contains(text, []byte("lock-lost")):
		return front.ErrLockLost
	case resp.StatusCode != http.StatusOK:
		return fmt.Errorf("%s: %s", resp.Status, bytes.TrimSpace(text))
	}
	return json.Unmarshal(text, into)
}

func (k httpWorker) take(ctx context.Context, most int) (jobs []job, _ error) {
	var got struct {
		Records []struct {
			Value     string
			Partition int32
			Offset    int64
			Count     int
			Receipt   string
		}
	}
	err := k.post(ctx, "/v1/queues/"+queueName+"/take", "",
		object{"topic": input, "max_records": most, "wait_ms": takeWait.Milliseconds()}, &got)
	for _, r := range got.Records {
		jobs = append(jobs, job{value: r.Value, partition: r.Partition, offset: r.Offset, count: r.Count, receipt: r.Receipt})
	}
	return jobs, err
}

func (k httpWorker) acknowledge(ctx context.Context, j job, v verdict) error {
	body := object{"receipts": []any{j.receipt}}
	if v == postpone {
		body["delay_ms"] = j.delay.Milliseconds()
	}
	return k.post(ctx, "/v1/queues/"+queueName+"/"+v.String(), "", body, new(object))
}

func (k httpWorker) commit(ctx context.Context, jobs []job, by string) error {
	var records, receipts []any
	for _, j := range jobs {
		records, receipts = append(records, object{"value": outputOf(j, by)}), append(receipts, j.receipt)
	}
	body := object{"writes": []object{{"topic": output, "records": records}}, "accept": receipts}
	key := fmt.Sprint("key-", k.w.intN(1<<30))
	k.w.ledger.ending(jobs...)
	if k.w.oneIn(2) { // without a key, the 409 of a repeat would not tell the ledger whether the output is stored
		return k.post(ctx, "/v1/writes", "", body, new(object))
	}
	if k.w.mishap(4) { // the first attempt's connection breaks, or its response is lost
		early, cancel := context.WithTimeout(ctx, k.w.upTo(100*ms))
		defer cancel()
		_ = k.post(early, "/v1/writes", key, body, new(object))
	}
	return k.post(ctx, "/v1/writes", key, body, new(object))
}
