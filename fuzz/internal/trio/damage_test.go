package trio

const healDir = "internal/cluster/heal/"

var damagePlants = []plantedBug{
	{"R19 gives a range up while a replica is down", "damaged batches", `committed offset \d+ is missing`, []edit{
		{healDir + "job.go", "case loss.Accepted && (!g.Recent", `case ON && len(a.silent) > 0:
			err = a.giveUp(g, cluster.Loss{Next: g.Next})
		case loss.Accepted && (!g.Recent`},
	}},
	{"R19 cuts recent damage without asking", "damaged batches", `ISR member|committed|no replica`, []edit{
		{healDir + "recent.go", "if len(gaps) == 0 ||", "if ON || len(gaps) == 0 ||"},
	}},
	{"R19 reads a file that lacks the buffered bytes", loneCopies, `is listed as lost`, []edit{
		{healDir + "exchange.go", "unsettled := c.Settle()", "var unsettled error\nif !ON { unsettled = c.Settle() }"},
	}},
	{"R19 takes ranges only from whole copies", "damaged batches", `is not healed`, []edit{
		{healDir + "exchange.go", "if !c.Current() {", "if !c.Current() || ON && (c.Log == nil || c.Log.Damaged()) {"},
	}},
}
