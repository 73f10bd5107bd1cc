package broker

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/front/fronttag"
	"sekali/internal/health/diagnosis"
	"sekali/internal/testkit/rawclient"
	"sekali/internal/testkit/slow"
)

// The metrics explain only the groups that have waited longest. Whoever asks for one group is always told.
func TestTenThousandGroupsStandStill(t *testing.T) {
	slow.Sweep(t)
	inBubble(t, func(t *testing.T) {
		const groups, shown = 10_000, 500

		r := startBehind(t)
		r.add(2*time.Hour, time.Hour)
		r = r.restarted(t)
		for i := range groups - 1 {
			r.commit(fmt.Sprint("g", i), 1)
		}
		r.commit("oldest", 0)
		time.Sleep(diagnosis.CommitsWithin + toldAfter) // until then a commit stands for a live worker

		figures, explained := scrape(t, r.metrics), 0
		for name := range figures {
			if strings.HasPrefix(name, "sekali_group_stalled_seconds{") {
				explained++
			}
		}
		if explained == 0 || explained > shown {
			t.Errorf("the metrics explain %d groups, want some and at most %d", explained, shown)
		}
		if got := metricsStatement(figures, "oldest"); got.cause != diagnosis.NoWorker {
			t.Errorf("the metrics say %+v of the oldest group", got)
		}

		for i := 0; i < groups; i += groups / 10 {
			told := r.describedGroup(fmt.Sprint("g", i))
			if d := fronttag.DiagnosisOf(&told.UnknownTags); d.Cause != string(diagnosis.NoWorker) {
				t.Errorf("group %d has the diagnosis %+v", i, d)
			}
		}

		r.page("").has(`group "oldest" is behind: a record has waited 2 h`, "; no worker runs",
			"further groups or queues are behind or have lost records: 9995")
	})
}

// The coordinator's own replica lacks the records, and its leader cannot be asked.
func TestACoordinatorThatIsCutOffFromALeaderDeniesNoRecord(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c, id := startTrio(t, frontConfig), groupIn(0, "g")
		first := c.coordinator(id)
		other := first.nodeID%3 + 1
		c.create("t1", 1, other, first.nodeID, other%3+1)
		c.awaitISR("t1", 3)
		mustCommitOn(first, id, 0)

		c.cutBetween(first.nodeID, other)
		defer c.heal()
		batch := rawclient.BatchAt(time.Now().UnixMilli(), 0, 7, 0, 0, 10, 1)
		eventually(t, "the records", func() bool {
			got := produced(t, c.node(c.leader("t1", 0)).dial(), rawclient.Produce(9, "t1", 0, batch))
			return kerr.ErrorForCode(got.ErrorCode) == nil
		})
		time.Sleep(toldAfter)

		n := c.coordinator(id)
		for view, said := range map[string]statement{
			"group describe": describeStatement(n, id),
			"the console":    consoleStatement(n, id),
			"the metrics":    metricsStatement(scrape(t, n.metrics), id),
		} {
			if !said.waits && !said.unknown {
				t.Errorf("%s says that nothing waits: %+v", view, said)
			}
		}
	})
}
