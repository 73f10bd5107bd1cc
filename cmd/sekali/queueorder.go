package main

import (
	"fmt"
	"strconv"
	"time"

	"sekali/internal/front/queueadmin"
)

// surveyWait bounds what a command looks up before a change, so that a node that is down does not prevent the change.
const surveyWait = 5 * time.Second

// printWaitingKeys prints the keys of an ordered queue that hold up other records, if it has any.
func printWaitingKeys(io streams, keys []queueadmin.WaitingKey) error {
	if len(keys) == 0 {
		return nil
	}

	var rows [][]string
	var long longReasons
	for _, k := range keys {
		key := "-"
		if k.Key != nil {
			key = fmt.Sprintf("%.100q", string(k.Key))
		}

		count := "-" // none yet, or the coordinator is too old to tell
		if k.Count > 0 {
			count = strconv.Itoa(k.Count)
		}

		reason := long.cell(k.Topic, k.Partition, k.Offset, k.Reason)
		rows = append(rows, []string{key, k.Topic, fmt.Sprint(k.Partition), strconv.FormatInt(k.Offset, 10), k.State,
			strconv.FormatInt(k.Behind, 10), count, orDash(k.Until()), orDash(reason)})
	}

	fmt.Fprintln(io.out)
	heads := []string{"WAITING KEY", "TOPIC", "PARTITION", "OFFSET", "STATE", "BEHIND", "DELIVERIES", "UNTIL", "REASON"}
	err := printTable(io.out, heads, rows)
	long.print(io)
	return err
}
