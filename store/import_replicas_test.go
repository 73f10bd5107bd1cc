package store

import (
	"testing"

	kt "sekali/internal/kraft/krafttest"
)

func TestImportNamesPartitionsThatMayLackRecords(t *testing.T) {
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
		id := ordersID(t, m)
		records := [][]byte{kt.Record(2, kt.Text("orders"), id[:]), kt.Partition(id, 0, c.replicas...)}
		for _, isr := range c.isrs {
			records = append(records, kt.ISR(id, 0, isr...))
		}
		kt.Log(t, m, dataDir, firstLog, 0, records...)
		n := mustStart(t, m, nil)
		for _, text := range []string{behind, absent, later} {
			if got := n.said(NoticeNotImported, text); got != (text == c.want) {
				t.Errorf("%s: said %q: %v", name, text, got)
			}
		}
		mustClose(t, n)
	}
}
