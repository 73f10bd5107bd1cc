package sekalitest_test

import (
	"context"
	"fmt"
	"log"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali"
	"sekali/sekalitest"
)

// exampleT stands in for the *testing.T that a test has and an example lacks.
type exampleT struct {
	testing.TB
	cleanups []func()
}

func (*exampleT) Helper()                           {}
func (*exampleT) Failed() bool                      { return false }
func (*exampleT) Errorf(format string, args ...any) { log.Panicf(format, args...) }
func (*exampleT) Fatalf(format string, args ...any) { log.Panicf(format, args...) }
func (t *exampleT) Cleanup(f func())                { t.cleanups = append(t.cleanups, f) }

func (t *exampleT) end() {
	for _, f := range slices.Backward(t.cleanups) {
		f()
	}
}

// A payment survives a lost acknowledgement and a power cut. The client's retry stores it again unless the client is
// idempotent.
func Example() {
	t := new(exampleT) // a test has its own
	defer t.end()

	pay := func(options ...kgo.Opt) (stored int) {
		b := sekalitest.Start(t, sekalitest.Topic("payments", 1))
		client, err := kgo.NewClient(append(options, kgo.SeedBrokers(b.Addrs()...),
			kgo.MetadataMinAge(10*time.Millisecond))...) // retry soon
		if err != nil {
			t.Fatalf("client: %v", err)
		}
		defer client.Close()

		b.LoseAcks(1)
		payment := &kgo.Record{Topic: "payments", Value: []byte("1700 cents")}
		if err := client.ProduceSync(context.Background(), payment).FirstErr(); err != nil {
			t.Fatalf("produce: %v", err)
		}
		b.PowerCut()
		b.Restart()
		return len(b.Records("payments"))
	}
	fmt.Println("with idempotence:", pay())
	fmt.Println("without:", pay(kgo.DisableIdempotentWrite()))
	// Output:
	// with idempotence: 1
	// without: 2
}

// The response to a commit is lost. The writer asks again, and the transaction takes effect once.
func ExampleBroker_Inject() {
	t := new(exampleT) // a test has its own
	defer t.end()
	ctx := context.Background()
	b := sekalitest.Start(t, sekalitest.Topic("ledger", 1))
	w, err := b.DB().Writer(ctx, "transfers")
	if err != nil {
		t.Fatalf("writer: %v", err)
	}

	b.Inject(sekalitest.Rule{Request: kmsg.EndTxn, Do: sekalitest.LoseAnswer})
	err = w.Transact(ctx, func(tx *sekali.Tx) error {
		_, err := tx.Append(ctx, "ledger", sekali.Record{Value: []byte("debit")}, sekali.Record{Value: []byte("credit")})
		return err
	})
	fmt.Println("error:", err)
	for _, r := range b.Records("ledger") {
		fmt.Printf("%s\n", r.Value)
	}
	// Output:
	// error: <nil>
	// debit
	// credit
}
