package ids

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/procfs"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/bench/internal/suite"
	"sekali/internal/localcluster"
	"sekali/internal/localcluster/idload"
)

// patience ends a step that hangs.
const patience = 5 * time.Minute

// daemon is a single node with default settings.
type daemon struct {
	*suite.Brokers
	node   *localcluster.Node
	admin  *kadm.Client
	topics int // created so far

	pid  atomic.Int64 // of the present life
	peak atomic.Int64 // bytes of anonymous memory, while watchMemory runs
}

func (b *bench) startDaemon(ctx context.Context, binary string, settings ...string) (*daemon, error) {
	brokers, err := b.Start(ctx, 1, localcluster.Sekali(binary, settings...).WithAdmin("127.0.0.1:0"))
	if err != nil {
		return nil, err
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(brokers.Addrs()...))
	if err != nil {
		return nil, errors.Join(err, brokers.Close())
	}

	d := &daemon{Brokers: brokers, node: brokers.Nodes[0], admin: kadm.NewClient(client)}
	d.pid.Store(int64(d.node.PID()))
	return d, nil
}

func (d *daemon) close() error {
	d.admin.Close()
	return d.Close()
}

func (d *daemon) start() error {
	err := d.node.Start()
	d.pid.Store(int64(d.node.PID()))
	return err
}

// watchMemory samples the anonymous memory over all lives until ctx ends, since Linux keeps no peak of it.
func (d *daemon) watchMemory(ctx context.Context) {
	for ; ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
		status, _ := suite.Status(int(d.pid.Load())) // fails between two lives
		d.peak.Store(max(d.peak.Load(), int64(status.RssAnon)))
	}
}

// cpuSeconds is the CPU time of the present life.
func (d *daemon) cpuSeconds() (float64, error) {
	p, err := procfs.NewProc(d.node.PID())
	if err != nil {
		return 0, err
	}
	stat, err := p.Stat()
	return stat.CPUTime(), err
}

// paused stops the daemon while do runs.
func (d *daemon) paused(do func() error) error {
	if err := d.node.Pause(); err != nil {
		return err
	}
	return errors.Join(do(), d.node.Resume())
}

// topic is one on a daemon, with the count of its records.
type topic struct {
	idload.Topic
	daemon    *daemon
	anonymous bool         // its records have no ids
	next      atomic.Int64 // the first id that was not sent yet
}

// create makes a topic. Without settings, its records get no ids.
func (d *daemon) create(ctx context.Context, partitions int32, settings map[string]string) (*topic, error) {
	d.topics++
	t := &topic{daemon: d, anonymous: settings == nil}
	t.Topic = idload.Topic{Addrs: d.Addrs(), Name: fmt.Sprint("topic", d.topics), Partitions: partitions}
	return t, d.CreateTopic(ctx, t.Name, partitions, settings)
}

// measure puts a load on a topic, and returns one figure.
type measure func(*topic) (float64, error)

// onNewTopic measures a topic that is made for the purpose.
func (d *daemon) onNewTopic(ctx context.Context, partitions int32, set map[string]string, m measure) (float64, error) {
	t, err := d.create(ctx, partitions, set)
	if err != nil {
		return 0, err
	}

	figure, err := m(t)
	_, deleteErr := d.admin.DeleteTopic(ctx, t.Name)
	return figure, errors.Join(err, deleteErr)
}

// take returns the next new ids.
func (t *topic) take(count int64) idload.Span {
	return idload.Span{First: t.next.Add(count) - count, Count: count, Anonymous: t.anonymous}
}

// set changes settings, and removes those whose value is empty.
func (t *topic) set(ctx context.Context, settings map[string]string) error {
	var changes []kadm.AlterConfig
	for name, value := range settings {
		change := kadm.AlterConfig{Name: name, Value: &value}
		if value == "" {
			change = kadm.AlterConfig{Name: name, Op: kadm.DeleteConfig}
		}
		changes = append(changes, change)
	}

	responses, err := t.daemon.admin.AlterTopicConfigs(ctx, changes, t.Name)
	if err == nil && responses[0].Err != nil {
		err = fmt.Errorf("set %v: %s: %w", settings, responses[0].ErrMessage, responses[0].Err)
	}
	return err
}

var adminAddr = regexp.MustCompile(`admin=(127\.0\.0\.1:\d+)`)

// metric is the sum of the topic's series of that name.
func (t *topic) metric(name string) (sum float64, _ error) {
	log, err := os.ReadFile(t.daemon.node.Log)
	lives := adminAddr.FindAllSubmatch(log, -1)
	if len(lives) == 0 {
		return 0, errors.Join(errors.New("the daemon's log names no admin port"), err)
	}

	client := http.Client{Timeout: patience}
	resp, err := client.Get(fmt.Sprintf("http://%s/metrics", lives[len(lives)-1][1]))
	if err != nil {
		return 0, err
	}
	text, err := io.ReadAll(resp.Body)
	err = errors.Join(err, resp.Body.Close())

	for line := range strings.Lines(string(text)) {
		series, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		if strings.HasPrefix(series, name+"{") && strings.Contains(series, `topic="`+t.Name+`"`) {
			number, parseErr := strconv.ParseFloat(value, 64)
			sum, err = sum+number, errors.Join(err, parseErr)
		}
	}
	return sum, err
}
