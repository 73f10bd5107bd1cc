package cluster

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
)

// CordonSetting keeps new replicas off a node (KIP-1066). A node has one directory, so any entry means that one.
const CordonSetting = "cordoned.log.dirs"

// Cordoned reports whether a node has CordonSetting, from a change at run time or else from its latest start.
func (v *View) Cordoned(id int32) bool {
	for _, prefix := range []string{serverConfigKey, SettingsPrefix} {
		var set map[string]string
		it, _ := v.state.Get(nodeKey(prefix, id))
		if !bytes.Contains(it.Value, []byte(CordonSetting)) || json.Unmarshal(it.Value, &set) != nil {
			continue
		}
		if dirs, ok := set[CordonSetting]; ok {
			return strings.Trim(dirs, ", ") != ""
		}
	}
	return false
}

// uncordoned returns the hosts for new partitions. The cluster's own topics use cordoned nodes if they need them, since
// the alternatives are fewer copies, or no groups and transactions.
func (y policy) uncordoned(v *View, p *Placement, factor int) ([]int32, error) {
	hosts := y.hosts(v)
	free := slices.DeleteFunc(slices.Clone(hosts), v.Cordoned)
	switch {
	case len(free) >= factor:
		return free, nil
	case p.Internal || strings.HasPrefix(p.Name, "__sekali_"):
		return append(free, without(hosts, free)[:factor-len(free)]...), nil
	}
	return nil, fmt.Errorf("%w without the nodes %v, which have %s", tooFewNodes(factor, len(free)),
		without(hosts, free), CordonSetting)
}

// checkUncordoned tests nodes that are to receive replicas.
func (v *View) checkUncordoned(ids []int32) error {
	if i := slices.IndexFunc(ids, v.Cordoned); i >= 0 {
		return fmt.Errorf("%w: node %d takes no new replicas while it has %s", ErrAssignment, ids[i], CordonSetting)
	}
	return nil
}
