package deadletter

import (
	"errors"
	"fmt"
	"strings"

	"sekali/internal/cluster/status"
	"sekali/internal/share/queues"
)

// findingsMax bounds the partitions that Findings names.
const findingsMax = 100

// Findings names the records whose letters could not be written at the last attempt. It waits for nothing.
func (s *Sender) Findings() []status.Finding {
	if all := s.findings.Load(); all != nil {
		return *all
	}
	return nil
}

func (s *Sender) publishFindings(all []queues.DeadRecords) {
	var found []status.Finding
	for i := range all {
		if err := s.attempts[queueOf(&all[i])].failure; err != nil && len(found) < findingsMax {
			found = append(found, finding(&all[i], err))
		}
	}
	s.findings.Store(&found)
}

func finding(d *queues.DeadRecords, err error) status.Finding {
	f := status.Finding{Kind: status.KindQueueDead, Partition: fmt.Sprintf("%s-%d", d.Topic, d.Partition),
		Text: fmt.Sprintf("queue %.300q cannot write dead letters to %.300q, so records between offsets %d and %d "+
			"wait: %v", d.Group, d.DeadTopic, d.Records[0].First, d.Records[len(d.Records)-1].Last, err),
		Help: "remove the cause; the node tries again every " + pauseLast.String()}

	if errors.Is(err, errMissing) { // the name has passed CheckName, and needs no quotes
		words := d.DeadTopic + " --set " + enableSetting + "=true"
		if strings.HasPrefix(d.DeadTopic, "-") {
			words = "--set " + enableSetting + "=true -- " + d.DeadTopic
		}
		f.Help = "to create the topic, run: sekali topic create " + words
	}
	return f
}
