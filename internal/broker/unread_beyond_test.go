package broker

import (
	"fmt"
	"testing"
	"time"

	"sekali/internal/front"
)

func TestHTTPRejectsAnOffsetBeyondTheEnd(t *testing.T) {
	const (
		put    = `{"offsets": [{"topic": "t", "partition": 0, "offset": %d}]}`
		writes = `{"writes": [{"topic": "t", "records": [{"value": "b"}]}],
			"offsets": [{"group": "g", "topic": "t", "partition": 0, "from": -1, "to": %d}]}`
	)
	n, w := startWeb(t)
	n.topic("t", 1, nil)
	w.want(200, "", produceT, `{"records": [{"value": "a"}]}`)

	w.want(416, "ends at offset 1", "PUT /v1/groups/g/offsets", fmt.Sprintf(put, 2))
	w.want(416, `"end":1`, postWrites, fmt.Sprintf(writes, 1000), keyed("k"))
	w.want(200, `"offset":-1`, "GET /v1/groups/g/offsets?topic=t", "")
	n.wantValues("t", false, "a")

	w.want(200, "", postWrites, fmt.Sprintf(writes, 1), keyed("k"))
	w.want(200, "", "PUT /v1/groups/g/offsets", fmt.Sprintf(put, 2))
}

func TestAnOffsetBeyondTheEndIsNoAllClear(t *testing.T) {
	t.Parallel()
	r := startPay(t)
	r.commitPay("g", 0, 5000, -1)
	eventually(t, "the warning", func() bool {
		return r.said.has(`beyond the end of the log" group=g commits=1 first_commits="pay-0:5000 (end 3)"`)
	})

	wantUnknown(r.node, "g")
	if _, named := scrape(t, r.metrics)[`sekali_group_stalled_seconds{cause="beyond_end",group="g"}`]; !named {
		t.Error("the metrics do not name the cause")
	}
	r.page("").has(`group "g" has an offset beyond the end of the log`)
	r.page("group?id=g").has("Lag unknown in", "Its offset is beyond the end of the log")

	r.commitPay("g", 0, 3, -1)
	wantGauge(r.node, "sekali_group_lag", "g", 0, 0)
}

func TestAGroupThatIsLongGoneKeepsItsOffsetAndAlarmsNobody(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := startBehind(t)
		r.add(time.Hour, time.Hour, time.Hour, time.Hour)
		r = r.restarted(t, func(c *Config) { c.Groups.RetainMs, c.Groups.RetainCheckMs = 120_000, 10_000 })
		r.commit("g", 1)
		r.trim(3)
		wantAge(r.node, ageMetric, "g", time.Hour)
		wantGauge(r.node, lostMetric, "g", 2, 2)

		time.Sleep(3 * time.Minute)
		figures := scrape(t, r.metrics)
		for _, metric := range []string{ageMetric, lostMetric, "sekali_group_retention_used_ratio"} {
			if value, shown := figures[metric+`{group="g"}`]; shown {
				t.Errorf("%s is %v", metric, value)
			}
		}
		wantGauge(r.node, "sekali_group_lag", "g", 1, 1)
		wantBegins(r.node, "g", "t", 1)

		ctx := frontContext(t)
		frontWant(t, "commit", r.c.Commit(ctx, "g", []front.Position{offsetIn("t", 3)}), nil)
		wantAge(r.node, ageMetric, "g", time.Hour)
	})
}
