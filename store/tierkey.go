package store

import (
	"encoding/json"
	"strconv"
	"strings"

	"sekali/meta"
	"sekali/plog"
)

func decodeMark(op meta.Op) (tp TP, m plog.TierMark, ok bool) {
	rest, ok := strings.CutPrefix(op.Key, "tier/")
	id, number, _ := strings.Cut(rest, "/")
	n, err := strconv.ParseUint(number, 10, 31)
	if !ok || err != nil {
		return tp, m, false
	}
	tp.ID, err = ParseTopicID(id)
	tp.Partition, m.Known = int32(n), true
	ok = err == nil && json.Unmarshal(op.Value, &m) == nil
	return tp, m, ok
}
