package cluster

import "sekali/meta"

// Unchanged is the condition that the partition keeps its leader, its leader epoch and all else.
func (p *Partition) Unchanged() meta.Cond { return meta.Cond{Key: partKey(p.TP), Rev: p.Rev} }
