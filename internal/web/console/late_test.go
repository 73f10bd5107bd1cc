package console

import (
	"fmt"
	"testing"
	"time"
)

func TestOverviewNamesTheWorstGroupsOnce(t *testing.T) {
	report := func(q *Query) *Report {
		r := hostileReport(q)
		r.Late = []Late{{Group: "billing", Lost: 3}, {Group: "billing", Lost: 4}, {Group: "billing", Age: time.Hour}}
		for i := 1; i <= 6; i++ {
			r.Late = append(r.Late, Late{Group: fmt.Sprint("g", i), Age: time.Duration(i) * time.Hour})
		}
		return r
	}

	wantText(t, shown(t, over(report, report), ""), `group "billing" has lost 7 offsets`,
		`group "g6" is behind: a record has waited 6 h`, `!"g2"`, "have lost records: 2")
}
