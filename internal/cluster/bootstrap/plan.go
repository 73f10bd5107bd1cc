package bootstrap

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"sekali/internal/cluster"
	"sekali/internal/storage/store"
)

// Plan has the new peer addresses of the nodes that move together, by id.
type Plan map[int32]string

// ParsePlan reads ID=HOST[:PORT],... or a list like that of the founders, whose ids count from first.
func ParsePlan(list string, first int32) (Plan, error) {
	entries := strings.SplitN(strings.TrimSuffix(strings.TrimSpace(list), ","), ",", cluster.MembersMax+1)
	if len(entries) > cluster.MembersMax {
		return nil, fmt.Errorf("a cluster has at most %d nodes", cluster.MembersMax)
	}
	if strings.HasPrefix(entries[0], "1@") {
		first = 1 // a list that leaves node 0 out must not give each node the next one's address
	}
	if err := cutIDs(entries); err != nil {
		return nil, err
	}

	plan := Plan{}
	for i, entry := range entries {
		name, addr, _ := strings.Cut(entry, "=")
		if !strings.Contains(list, "=") {
			name, addr = strconv.Itoa(int(first)+i), entry
		}
		id, err := strconv.ParseInt(strings.TrimSpace(name), 10, 32)
		if err != nil || id < 0 {
			return nil, fmt.Errorf("%.100q: write ID=HOST[:PORT] for each node that moves, such as 3=kafka4", entry)
		}
		if plan[int32(id)] != "" {
			return nil, fmt.Errorf("node %d is listed twice", id)
		}

		plan[int32(id)], err = ParseAddr(addr)
		if err != nil {
			return nil, err
		}
		// The zone of an IPv6 address may be any text, which the record could not give back.
		if again, _ := ParseAddr(plan[int32(id)]); again != plan[int32(id)] || !utf8.ValidString(again) {
			return nil, fmt.Errorf("%.100q is no peer address", addr)
		}
	}
	return plan, nil
}

// String is what ParsePlan reads.
func (p Plan) String() string {
	var all []string
	for _, id := range slices.Sorted(maps.Keys(p)) {
		all = append(all, fmt.Sprintf("%d=%s", id, p[id]))
	}
	return strings.Join(all, ",")
}

// planned is the record as it will be after its move.
func (r record) planned() record {
	for id, addr := range r.Move {
		if node := r.roster().Member(id); node.ID != cluster.NoNode {
			node.Peer = addr
			r.Members = new(r.roster().With(node))
		}
	}
	return r
}

// WritePlan has the next start of a stopped node move it, and returns the place that it will have. A nil plan
// withdraws the one before.
func WritePlan(c store.Config, plan Plan) (_ Place, err error) {
	if is, err := store.IsClusterNode(c.FS, c.Dir); err != nil {
		return Place{}, err
	} else if !is {
		return Place{}, fmt.Errorf("%s is not the data directory of a cluster's node", c.Dir)
	}

	c.Cluster, c.Written = &store.Cluster{}, false
	lock, err := store.Lock(c)
	if err != nil {
		return Place{}, err
	}
	defer func() { err = errors.Join(err, lock.Close()) }()

	r, err := readRecord(c.FS, c.Dir)
	if err != nil {
		return Place{}, err
	}
	r.Move = plan
	if err := r.checkPlan(c.Dir); err != nil {
		return Place{}, err
	}
	if err := r.writeAddresses(c.FS, c.Dir); err != nil {
		return Place{}, err
	}
	return ReadPlace(c.FS, c.Dir)
}

func (r record) checkPlan(dir string) error {
	switch {
	case r.Phase == importing:
		return fmt.Errorf("%s has not started since `sekali cluster init`; run that again with the new --peer", dir)
	case r.Cluster == "" || r.Phase == founding:
		return fmt.Errorf("%s has no %s of a founded cluster, so it has no address to change", dir, store.ClusterFile)
	case r.Move != nil && r.Move[r.Node] == "":
		return fmt.Errorf("%s belongs to node %d, which is not listed; write %[2]d=HOST[:PORT] if it moves. A node that "+
			"stays needs no command", dir, r.Node)
	}

	after := r.planned().roster()
	for _, id := range slices.Sorted(maps.Keys(r.Move)) {
		if id < after.FirstID() {
			return fmt.Errorf("%s knows no node 0; its cluster is %s", dir, r.list())
		}
		if !after.Has(id) {
			return fmt.Errorf("%s knows no node %d; its cluster is %s. If node %[2]d joined while this one was down, "+
				"leave it out here", dir, id, r.list())
		}
		for _, other := range after.Members {
			if other.ID != id && other.Peer == r.Move[id] {
				return fmt.Errorf("nodes %d and %d would both be at %s", id, other.ID, other.Peer)
			}
		}
		if err := checkFits(after, id, r.Move[id]); err != nil {
			return err
		}
	}
	return nil
}
