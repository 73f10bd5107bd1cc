package telemetry

import "slices"

// soughtMax is how many groups a row remembers.
const soughtMax = 16

// Mark is what a program is recognised by: a client, or else a transactional id. It travels between nodes.
type Mark struct {
	Client Client
	AnyID  bool // Client has no id, and stands for all with its login and host
	TxnID  string
}

// Neighbours is the mark of all clients with the login and the host of c.
func (c Client) Neighbours() Mark {
	return Mark{Client: Client{Principal: c.Principal, Host: c.Host}, AnyID: true}
}

// Claim says that a program has worked for a group or a queue. It travels between nodes.
type Claim struct {
	Mark   Mark
	Group  string
	Sought bool // it has only looked for the coordinator, as a monitor does too
}

// Seeks remembers that a client has looked for the coordinator of a group.
func (t *Table) Seeks(c Client, group string) {
	key, group := c.Key(), shorten(group)

	t.mu.Lock()
	defer t.mu.Unlock()

	of := t.touch(key, c, t.clk.Mono())
	if i := slices.Index(of.sought, group); i >= 0 || len(of.sought) == soughtMax {
		of.sought = slices.Delete(of.sought, max(i, 0), max(i, 0)+1)
	}
	of.sought = append(of.sought, group)
}

// Claims lists the groups that the clients among marks have sought.
func (t *Table) Claims(marks []Mark) (all []Claim) {
	for _, m := range marks {
		if m.AnyID || m.TxnID != "" {
			continue
		}

		key := m.Client.Key()
		t.mu.Lock()
		if of := t.rows[key]; of != nil {
			for _, group := range of.sought {
				all = append(all, Claim{Mark: m, Group: group, Sought: true})
			}
		}
		t.mu.Unlock()
	}
	return all
}
