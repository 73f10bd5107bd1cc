package store

import (
	"errors"
	"strings"
	"testing"

	kt "sekali/internal/kraft/krafttest"
)

func TestImportRejectsPartitionsThatMayLackRecords(t *testing.T) {
	const behind, absent, later = "outside the ISR of orders-0", "no replica of orders-0", "after this one stopped"
	for name, c := range map[string]struct {
		replicas []byte
		isrs     [][]byte
		want     string
	}{
		"the only replica": {[]byte{0}, [][]byte{{}}, ""},
		"left the ISR":     {[]byte{0, 1}, [][]byte{{1}}, behind},
		"stopped first":    {[]byte{0, 1}, [][]byte{{1}, {}}, behind},
		"stopped last":     {[]byte{0, 1}, [][]byte{{0}, {}}, later},
		"came back":        {[]byte{0, 1}, [][]byte{{1}, {1, 0}}, later},
		"killed":           {[]byte{0, 1}, nil, later},
		"no replica":       {[]byte{1}, nil, absent},
	} {
		m := oldKafka(t, nil)
		ok(t, m.Remove(dataDir+"/"+MarkFile)) // it would show that the directory has been opened here
		id := ordersID(t, m)
		records := [][]byte{kt.Record(2, kt.Text("orders"), id[:]), kt.Partition(id, 0, c.replicas...)}
		for _, isr := range c.isrs {
			records = append(records, kt.ISR(id, 0, isr...))
		}
		kt.Log(t, m, dataDir, firstLog, 0, records...)

		lacks := c.want == behind || c.want == absent
		for try := 0; lacks && try < 2; try++ { // a supervisor starts the node again
			_, err := start(m, nil)
			if !errors.Is(err, ErrOutOfSync) || !strings.Contains(err.Error(), "(orders-0)") {
				t.Fatalf("%s: %v", name, err)
			}
		}

		n := mustStart(t, m, func(c *Config) { c.ImportIncomplete = lacks })
		for _, text := range []string{behind, absent, later} {
			if got := n.said(NoticeNotImported, text); got != (text == c.want) {
				t.Errorf("%s: said %q: %v", name, text, got)
			}
		}
		mustClose(t, n)
		mustClose(t, mustStart(t, m, nil)) // the consent is needed only once
	}
}
