package tierstatus

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Status is the state of tiering in a cluster, or on a single node.
type Status struct {
	Enabled bool   `json:"enabled"` // on any node
	URL     string `json:"url,omitempty"`
	Claim   Claim  `json:"claim,omitempty"`
	Backup  Backup `json:"backup,omitzero"`
	Sizes
	Topics     []Topic     `json:"topics"`
	Partitions []Partition `json:"partitions"`
	Nodes      []Member    `json:"nodes"`
	Problems   []string    `json:"problems"`
	Warnings   []string    `json:"warnings"`
}

// Sizes adds up partitions. Local bytes are those of the leaders.
type Sizes struct {
	LocalBytes  int64 `json:"local_bytes"`
	RemoteBytes int64 `json:"remote_bytes"`
	DueBytes    int64 `json:"due_bytes"`
}

// Add counts one more partition.
func (s *Sizes) Add(p Partition) {
	s.LocalBytes += p.LocalBytes
	s.RemoteBytes += p.RemoteBytes
	s.DueBytes += p.DueBytes
}

// Topic is the sum of a topic's partitions.
type Topic struct {
	Name       string `json:"name"`
	Partitions int    `json:"partitions"`
	Sizes
}

// Member is the report of a node without its partitions.
type Member struct {
	ID int32 `json:"id"`
	Node
}

// blockedMax is how many blocked or damaged partitions get a line of their own.
const blockedMax = 10

// Merge joins the reports of the nodes, which are nil where tiering is off. silent says why the others sent none.
func Merge(nodes map[int32]*Node, silent map[int32]error) *Status {
	s := &Status{Topics: []Topic{}, Partitions: []Partition{}, Nodes: []Member{}, Problems: []string{},
		Warnings: []string{}}

	tiered := 0
	for _, id := range slices.Sorted(maps.Keys(nodes)) {
		if n := nodes[id]; n != nil {
			s.addNode(id, *n)
			tiered = max(tiered, n.Tiered)
		} else {
			s.problem("tiering is off on node %d; set remote.log.storage.system.enable=true and sekali.tier.url", id)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(silent)) {
		if silent[id] != nil {
			s.warn("node %d sent no report: %v", id, silent[id])
		}
	}

	s.sumPartitions()
	if i := slices.IndexFunc(s.Partitions, func(p Partition) bool { return p.Failed }); i >= 0 {
		p := s.Partitions[i]
		s.problem("the last upload or check of %s-%d failed: %s", p.Topic, p.Partition, p.Blocked)
	}

	bad := slices.DeleteFunc(slices.Clone(s.Partitions), func(p Partition) bool { return p.BadObjects == 0 })
	for _, p := range bad[:min(len(bad), blockedMax)] {
		s.problem("objects of %s-%d: %s", p.Topic, p.Partition, p.Bad)
	}
	if len(bad) > blockedMax {
		s.problem("%d partitions in all have missing or damaged objects; `sekali tier status --json` lists them", len(bad))
	}

	if missing := tiered - len(s.Partitions); missing > 0 {
		s.problem("no leader has reported on %d of %d tiered partitions; see `sekali cluster status`", missing, tiered)
	}
	return s
}

func (s *Status) problem(format string, args ...any) {
	s.Problems = append(s.Problems, fmt.Sprintf(format, args...))
}

func (s *Status) warn(format string, args ...any) {
	s.Warnings = append(s.Warnings, fmt.Sprintf(format, args...))
}

func (s *Status) addNode(id int32, n Node) {
	s.Enabled = true
	s.URL = cmp.Or(s.URL, n.URL)
	s.Partitions = append(s.Partitions, n.Partitions...)
	n.Partitions = nil
	s.Nodes = append(s.Nodes, Member{id, n})

	if n.URL != s.URL {
		s.warn("node %d uses %s, and node %d uses %s", id, n.URL, s.Nodes[0].ID, s.URL)
	}
	if n.Claim == Missing || s.Claim == "" || s.Claim == Unclaimed {
		s.Claim = n.Claim
	}
	if n.Claim == Missing {
		s.problem("node %d only reads the bucket: %s", id, cmp.Or(n.ClaimError, "see `sekali tier claim`"))
	} else if n.ClaimError != "" {
		s.problem("node %d cannot confirm the claim: %s", id, n.ClaimError)
	}

	if n.Traffic.LastError != "" {
		s.problem("the last request of node %d failed: %s", id, n.Traffic.LastError)
	}
	if n.ManifestError != "" {
		s.problem("node %d: %s", id, n.ManifestError)
	}
	if n.Sweep.Error != "" {
		s.problem("the last sweep by node %d failed: %s", id, n.Sweep.Error)
	} else if n.Sweep.Held != "" {
		s.warn("the sweep keeps dead objects: %s", n.Sweep.Held)
	}
	if n.Reuploads > 0 {
		s.warn("node %d has replaced %d missing or damaged objects since its start; its log names them", id, n.Reuploads)
	}

	if n.Backup.TimeMs >= s.Backup.TimeMs {
		s.Backup = n.Backup
	}
	if n.Backup.Error != "" {
		s.problem("the last backup by node %d failed: %s", id, n.Backup.Error)
	}
	if n.ReadErrors > 0 {
		s.warn("reads from the bucket have failed on node %d, %d since its start; its log names the objects", id,
			n.ReadErrors)
	}
}

// sumPartitions counts each partition once. Of two nodes that both think they lead it, the one that is further counts.
func (s *Status) sumPartitions() {
	byName := func(a, b Partition) int {
		return cmp.Or(strings.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	}
	slices.SortFunc(s.Partitions, func(a, b Partition) int {
		return cmp.Or(byName(a, b), cmp.Compare(b.TierEnd, a.TierEnd), cmp.Compare(b.LogEnd, a.LogEnd))
	})
	s.Partitions = slices.CompactFunc(s.Partitions, func(a, b Partition) bool { return byName(a, b) == 0 })

	blocked := 0
	for i, p := range s.Partitions {
		if i == 0 || p.Topic != s.Partitions[i-1].Topic {
			s.Topics = append(s.Topics, Topic{Name: p.Topic})
		}
		t := &s.Topics[len(s.Topics)-1]
		t.Partitions++
		t.Add(p)
		s.Add(p)

		if p.Blocked == "" {
			continue
		}
		blocked++
		if blocked <= blockedMax {
			s.warn("uploads of %s-%d wait: %s", p.Topic, p.Partition, p.Blocked)
		}
	}
	if blocked > blockedMax {
		s.warn("uploads wait in %d partitions in all; `sekali tier status --json` lists them", blocked)
	}
}

// Settled reports whether nothing is wrong and nothing is due.
func (s *Status) Settled() bool { return len(s.Problems) == 0 && s.DueBytes == 0 }
