// Command clients is the examples' payment service with Go's Kafka clients: clients sarama|franz-go send|worker.
// Any error ends a worker, and a restart resumes at the committed offsets.
package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"log"
	"net/http"
	"os"
	"strings"
	"time"
)

const (
	batchSize = 10
	timeout   = 10 * time.Second // of a session and of a transaction
)

var (
	brokers         = strings.Split(os.Getenv("BROKERS"), ",")
	prefix          = os.Getenv("PREFIX")
	payments        = prefix + "payments"
	group           = prefix + "billing"
	transactionalID = group + "-" + os.Getenv("INSTANCE")
	without         = os.Getenv("WITHOUT") // what to leave out, to show that it is needed
	resetsToEnd     = without == "auto.offset.reset=earliest"
)

type payment struct {
	ID      string `json:"id"`
	Account string `json:"account"`
	Cents   int64  `json:"cents"`
	Attempt int    `json:"attempt"`
}

func main() {
	switch strings.Join(os.Args[1:], " ") {
	case "sarama send":
		saramaSend()
	case "sarama worker":
		saramaWork()
	case "franz-go send":
		franzSend()
	case "franz-go worker":
		franzWork()
	default:
		log.Fatal("usage: clients sarama|franz-go send|worker")
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// sendLines sends each line of the input, and prints its outcome.
func sendLines(send func(id, key, value []byte) error) {
	lines := bufio.NewScanner(os.Stdin)
	for lines.Scan() {
		var p payment
		check(json.Unmarshal(lines.Bytes(), &p))

		if err := send(fmt.Appendf(nil, "%s/%d", p.ID, p.Attempt), []byte(p.Account), lines.Bytes()); err != nil {
			fmt.Println("failed", p.ID, err)
		} else {
			fmt.Println("stored", p.ID)
		}
	}
	check(lines.Err())
}

// book charges the payment in a record, and returns the result with its topic.
func book(value []byte) (topic string, result []byte) {
	var p payment
	check(json.Unmarshal(value, &p))

	req, err := http.NewRequest(http.MethodPost, os.Getenv("BANK_URL"), nil)
	check(err)
	req.Header.Set("Idempotency-Key", p.ID)
	resp, err := http.DefaultClient.Do(req)
	check(err)
	check(resp.Body.Close())

	if resp.StatusCode == http.StatusOK {
		return prefix + "ledger", value
	}
	p.Attempt++
	result, err = json.Marshal(p)
	check(err)
	return prefix + "failed", result
}
