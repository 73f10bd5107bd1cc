package export_test

import (
	"fmt"
	"strings"
	"testing"

	kt "sekali/internal/kraft/krafttest"
	"sekali/internal/storage/store"
	"sekali/internal/vfs"
)

func TestExportIsRejectedWhileKafkaWouldDeleteWhatIsKept(t *testing.T) {
	m := vfs.NewMem()
	h := mustOpenHome(t, m)
	partitions := map[string]int32{}
	for name, settings := range map[string]map[string]string{
		"lacks": nil, "shorter": nil, "has": nil, "week": {"retention.ms": "604800000"},
		"compacted": {"cleanup.policy": "compact"}, "table": {"cleanup.policy": "compact"},
	} {
		c, err := store.ParseTopic(settings, h.Store.Defaults())
		ok(t, err)
		_, err = h.Store.CreateTopics(store.NewTopic{Name: name, Partitions: 1, Config: c})
		ok(t, err)
		partitions[name] = 1
	}
	h.MustClose(t)
	emptyKafka(t, m, partitions)

	kt.Log(t, m, kafkaDir, "00000000000000000000.log", 0, kt.Set("has", "retention.ms", "-1"),
		kt.Set("shorter", "retention.ms", "31536000000"), kt.Set("compacted", "cleanup.policy", "compact"))
	_, err := exportAll(m, false)
	for name, needed := range map[string]string{
		"lacks": "retention.ms=-1", "shorter": "retention.ms=-1", "table": "cleanup.policy=[compact]",
		"has": "", "compacted": "", "week": "",
	} {
		_, command, _ := strings.Cut(fmt.Sprint(err), "--topic "+name+" --add-config '")
		if got, _, _ := strings.Cut(command, "'"); got != needed {
			t.Errorf("%s is said to need %q, want %q", name, got, needed)
		}
	}

	kt.Log(t, m, kafkaDir, "00000000000000000003.log", 3, kt.Broker("", "log.retention.ms", "-1"),
		kt.Set("shorter", "retention.ms", "-1"), kt.Set("table", "cleanup.policy", "compact"))
	_, err = exportAll(m, false)
	ok(t, err)
}
