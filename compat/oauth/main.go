// Command oauth has Java, librdkafka, franz-go and a mirror copy a topic of three nodes while their tokens expire and
// the provider rotates its key. Each copy must have every record once and in order, and no client may fail.
package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/internal/localcluster"
	"sekali/internal/testkit/porttest"
)

const (
	input      = "input"
	partitions = 3
	patience   = 2 * time.Minute
)

var (
	binary       = flag.String("sekali", "../../sekali", "the daemon")
	dir          = flag.String("dir", "", "empty folder for data and logs; the caller removes it")
	keycloakHome = flag.String("keycloak", "", "an unpacked Keycloak, to use in place of oidc-provider")

	outputs = []string{"java", "librdkafka", "franz-go"}
)

// campaign is one run. The processes that it starts end with this one.
type campaign struct {
	*provider
	fail           context.CancelCauseFunc
	source, target *site
	written        int
}

// site is a cluster whose nodes have two listeners for tokens, beside the plain one by which it is observed.
type site struct {
	*localcluster.Cluster
	kafka, web string // of one node
}

func main() {
	flag.Parse()
	if *dir == "" {
		log.Fatal("give -dir")
	}
	ctx, fail := context.WithCancelCause(context.Background())
	c := &campaign{fail: fail}
	for _, step := range []func(context.Context) error{c.startProvider, c.startSites, c.startClients, c.run} {
		if err := step(ctx); err != nil {
			log.Fatal(cmp.Or(context.Cause(ctx), err))
		}
	}
	if err := errors.Join(context.Cause(ctx), c.source.Close(), c.target.Close()); err != nil {
		log.Fatal(err)
	}
	log.Printf("passed: %d records are in each of the four copies once and in order", c.written)
}

// launch starts a program whose end fails the campaign.
func (c *campaign) launch(name string, cmd *exec.Cmd) (*localcluster.Process, error) {
	p, err := localcluster.Launch(cmd, filepath.Join(*dir, name+".log"))
	if err == nil {
		go func() {
			<-p.Done()
			c.fail(fmt.Errorf("%s: %w", name, p.Alive()))
		}()
	}
	return p, err
}

func (c *campaign) startProvider(ctx context.Context) error {
	addrs, err := porttest.Free(1)
	if err != nil {
		return err
	}
	_, port, _ := strings.Cut(addrs[0], ":")
	if *keycloakHome == "" {
		c.provider = oidcProvider(port)
	} else if c.provider, err = keycloak(*keycloakHome, port); err != nil {
		return err
	}
	p, err := c.launch("provider", c.command)
	if err != nil {
		return err
	}
	return p.Await(3*patience, func() error { return c.call(ctx, http.MethodGet, c.keysURL, "") })
}

func (c *campaign) startSites(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	if c.source, err = c.startSite(ctx, *dir, 3); err != nil {
		return err
	}
	c.target, err = c.startSite(ctx, filepath.Join(*dir, "target"), 1)
	for _, topic := range append([]string{input}, outputs...) {
		err = cmp.Or(err, c.source.CreateTopic(ctx, topic, partitions, nil))
	}
	return err
}

func (c *campaign) startSite(ctx context.Context, dir string, nodes int) (*site, error) {
	addrs, err := porttest.Free(2 * nodes)
	if err := cmp.Or(err, os.MkdirAll(dir, 0o700)); err != nil {
		return nil, err
	}
	program := func(all *localcluster.Cluster, n *localcluster.Node) ([]string, error) {
		own := addrs[2*(n.ID-1):]
		words, err := localcluster.Sekali(*binary, "listeners=PLAINTEXT://"+n.Addr+",SASL_PLAINTEXT://"+own[0],
			"sekali.http.listeners=SASL_PLAINTEXT://"+own[1], "sasl.enabled.mechanisms=OAUTHBEARER",
			"sasl.oauthbearer.jwks.endpoint.url="+c.keysURL, "sasl.oauthbearer.expected.issuer="+c.issuer,
			"sasl.oauthbearer.expected.audience="+audience, "sasl.oauthbearer.sub.claim.name="+c.nameClaim,
			"authorizer.class.name=acl", "super.users=User:ANONYMOUS;User:"+clientID, "group.initial.rebalance.delay.ms=0",
			"offsets.topic.num.partitions=3", "transaction.state.log.num.partitions=3")(all, n)
		listen := slices.Index(words, "--listen") // it would win over the setting
		return slices.Delete(words, listen, listen+2), err
	}
	cluster, err := localcluster.StartNodes(ctx, dir, nodes, program)
	return &site{cluster, addrs[0], addrs[1]}, err
}

// startClients gives Java and the mirror the same file.
func (c *campaign) startClients(ctx context.Context) error {
	const classes = "org.apache.kafka.common.security.oauthbearer."
	file, addr := filepath.Join(*dir, "client.properties"), c.source.kafka
	lines := []string{"bootstrap.servers=" + addr, "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=OAUTHBEARER",
		"sasl.jaas.config=" + classes + "OAuthBearerLoginModule required;",
		"sasl.login.callback.handler.class=" + classes + "OAuthBearerLoginCallbackHandler",
		"sasl.oauthbearer.token.endpoint.url=" + c.tokenURL, "sasl.oauthbearer.client.credentials.client.id=" + clientID,
		"sasl.oauthbearer.client.credentials.client.secret=" + clientSecret}
	if err := os.WriteFile(file, []byte(strings.Join(lines, "\n")), 0o600); err != nil {
		return err
	}
	go func() { c.fail(fmt.Errorf("librdkafka: %w", librdkafkaLoop(ctx, addr, c.provider, "librdkafka"))) }()
	go func() { c.fail(fmt.Errorf("franz-go: %w", franzLoop(ctx, addr, c.provider, "franz-go"))) }()
	_, javaErr := c.launch("java", exec.Command("java", "-XX:TieredStopAtLevel=1", "-cp", "../kafka/target/lib/*",
		"-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls="+c.tokenURL, "Copy.java", file, input, "java"))
	_, mirrorErr := c.launch("mirror", exec.Command(*binary, "mirror", "run", "standby", "--from", addr,
		"--from-config", file, "-b", c.target.kafka, "--command-config", file))
	return errors.Join(javaErr, mirrorErr)
}

func (c *campaign) run(ctx context.Context) error {
	if err := c.phase(ctx, "all clients have logged in", time.Second); err != nil {
		return err
	}
	if err := c.phase(ctx, "their first tokens have expired", lifetime); err != nil {
		return err
	}
	before, err := c.keyID(ctx)
	if err := cmp.Or(err, c.rotate(ctx)); err != nil {
		return err
	}
	if after, err := c.keyID(ctx); err != nil || after == before {
		return cmp.Or(err, errors.New("the provider still signs with its first key"))
	}
	if err := c.phase(ctx, "all tokens of the first key have expired", lifetime*3/2); err != nil {
		return err
	}
	for _, n := range slices.Concat(c.source.Nodes, c.target.Nodes) {
		text, err := os.ReadFile(n.Log)
		if err != nil || bytes.Contains(text, []byte("login failed")) || bytes.Contains(text, []byte("eyJhbGci")) {
			return cmp.Or(err, fmt.Errorf("%s has a failed login or a token:\n%s", n.Log, text))
		}
	}
	return nil
}

func (c *campaign) keyID(ctx context.Context) (string, error) {
	token, err := c.tokens()(ctx)
	if err != nil {
		return "", err
	}
	signed, err := jose.ParseSignedCompact(token, []jose.SignatureAlgorithm{jose.RS256})
	if err != nil {
		return "", err
	}
	return signed.Signatures[0].Header.KeyID, nil
}

// phase writes the next numbers over HTTP with bearer tokens for a time, and then checks every copy from its start.
func (c *campaign) phase(ctx context.Context, reached string, length time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, length+patience)
	defer cancel()
	for began := time.Now(); time.Since(began) < length; time.Sleep(100 * time.Millisecond) {
		var records []string
		for range 10 * partitions {
			records = append(records, fmt.Sprintf(`{"partition": %d, "value": "%d"}`, c.written%partitions, c.written))
			c.written++
		}
		url := "http://" + c.source.web + "/v1/topics/" + input + "/records"
		if err := c.call(ctx, http.MethodPost, url, `{"records": [`+strings.Join(records, ",")+`]}`); err != nil {
			return err
		}
	}
	for _, topic := range outputs {
		if err := c.source.check(ctx, topic, c.written); err != nil {
			return fmt.Errorf("%s: %w", topic, err)
		}
	}
	if err := c.target.check(ctx, input, c.written); err != nil {
		return fmt.Errorf("mirror: %w", err)
	}
	log.Printf("%s: %d records", reached, c.written)
	return nil
}

// check waits until a topic's committed records are the numbers below count, each in its partition and in order.
func (s *site) check(ctx context.Context, topic string, count int) error {
	cl, err := kgo.NewClient(kgo.SeedBrokers(s.Addrs()...), kgo.ConsumeTopics(topic),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.MetadataMinAge(100*time.Millisecond))
	if err != nil {
		return err
	}
	defer cl.Close()
	var seen [partitions]int
	for count > 0 {
		for r := range cl.PollFetches(ctx).RecordsAll() {
			if want := strconv.Itoa(seen[r.Partition]*partitions + int(r.Partition)); string(r.Value) != want {
				return fmt.Errorf("partition %d has %s at offset %d, want %s", r.Partition, r.Value, r.Offset, want)
			}
			seen[r.Partition]++
			count--
		}
		if ctx.Err() != nil {
			return fmt.Errorf("%d records are missing", count)
		}
	}
	return nil
}
