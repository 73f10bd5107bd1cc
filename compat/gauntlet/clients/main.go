// Command clients is the examples' payment service with Go's Kafka clients: clients sarama|franz-go send|worker.
// Any error ends a worker, and a restart resumes at the committed offsets. With the word bare before the client's
// name, it runs the programs of bare.go.
package main

import (
	"bufio"
	"bytes"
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

// payment is also the form of an entry in the ledger.
type payment struct {
	ID      string `json:"id"`
	Account string `json:"account"`
	Cents   int64  `json:"cents"`
	Attempt int    `json:"attempt,omitzero"`
}

// key is the payment's message id, and its idempotency key at the bank.
func (p payment) key() string { return fmt.Sprintf("%s/%d", p.ID, p.Attempt) }

type output struct {
	topic      string
	key, value []byte
}

func (p payment) to(topic string) output {
	value, err := json.Marshal(p)
	check(err)
	return output{prefix + topic, []byte(p.Account), value}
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
	case "bare sarama send":
		bareSaramaSend()
	case "bare sarama worker":
		bareSaramaWork(untilTerminated())
	case "bare franz-go send":
		bareFranzSend()
	case "bare franz-go worker":
		bareFranzWork(untilTerminated())
	case "bare kafka-go send":
		bareKafkaGoSend()
	case "bare kafka-go worker":
		bareKafkaGoWork(untilTerminated())
	case "bare sekali send":
		bareSekaliSend()
	case "bare sekali worker":
		bareSekaliWork(untilTerminated())
	default:
		log.Fatal("usage: clients [bare] CLIENT send|worker")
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

		if err := send([]byte(p.key()), []byte(p.Account), lines.Bytes()); err != nil {
			fmt.Println("failed", p.ID, err)
		} else {
			fmt.Println("stored", p.ID)
		}
	}
	check(lines.Err())
}

// book charges the payment in a record, and returns a debit and a credit, or the next attempt after a decline.
func book(value []byte) []output {
	var p payment
	check(json.Unmarshal(value, &p))

	req, err := http.NewRequest(http.MethodPost, os.Getenv("BANK_URL"), bytes.NewReader(value))
	check(err)
	req.Header.Set("Idempotency-Key", p.key())
	resp, err := http.DefaultClient.Do(req)
	check(err)
	check(resp.Body.Close())

	if resp.StatusCode == http.StatusPaymentRequired {
		p.Attempt++
		return []output{p.to("failed")}
	}
	if resp.StatusCode != http.StatusOK {
		log.Fatalf("%s has no outcome: the bank responded %s", p.ID, resp.Status)
	}

	debit := payment{ID: p.ID, Account: p.Account, Cents: -p.Cents}
	credit := payment{ID: p.ID, Account: "shop", Cents: p.Cents}
	return []output{debit.to("ledger"), credit.to("ledger")}
}
