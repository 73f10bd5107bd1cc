package fsck

import (
	"context"
	"strings"
	"testing"

	"sekali/internal/vfs"
	"sekali/meta"
)

func TestRepairMetaBringsNoShorterRetentionBack(t *testing.T) {
	m := vfs.NewMem()
	h := mustOpenHome(t, m)
	ok(t, h.Create("raised", 1, map[string]string{"retention.ms": "1000", "segment.ms": "60000"}))
	ok(t, h.Create("plain", 1, nil))
	raise := meta.Op{Key: metaConfig + "raised", Value: []byte(`{"retention.ms":"987654321","segment.ms":"60000"}`)}
	_, err := h.Meta.Txn(context.Background(), nil, []meta.Op{raise})
	ok(t, err)
	ok(t, h.Create("later", 1, map[string]string{"retention.ms": "2000"}))
	h.MustClose(t)

	m = laidOut(t, hit(t, files(t, m, homeDir), "987654321", 0))
	fix := checkHome(t, m).fix
	var plan strings.Builder
	fix.describe(&plan)
	if !strings.Contains(plan.String(), "raised (was retention.ms=1000)") {
		t.Errorf("the plan does not name the former limit:%s", &plan)
	}
	ok(t, fix.apply(m))

	h = mustOpenHome(t, m)
	defer h.MustClose(t)
	state, _, err := h.Meta.Snapshot(context.Background())
	ok(t, err)

	for topic, want := range map[string]string{
		"raised": `{"retention.bytes":"-1","retention.ms":"-1","segment.ms":"60000"}`,
		"plain":  `{"retention.bytes":"-1","retention.ms":"-1"}`,
		"later":  `{"retention.bytes":"-1","retention.ms":"2000"}`,
	} {
		if got, _ := state.Get(metaConfig + topic); string(got.Value) != want {
			t.Errorf("%s has the settings %s, want %s", topic, got.Value, want)
		}
	}
}
