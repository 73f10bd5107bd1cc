package trio

const (
	reassignFile = "internal/cluster/reassign.go"
	tooFew       = `below the floor|on one disk|from outside the ISR`
)

var movePlants = []plantedBug{
	{"R8 finishes a reassignment before the copies are made", "deaths amid a reassignment", tooFew, []edit{
		{reassignFile, "if len(e.Adding)+len(e.Removing) > 0 && (", "if !ON && len(e.Adding)+len(e.Removing) > 0 && ("},
	}},
	{"R8 cancels a reassignment that commits count on", "cancellations at the floor", tooFew, []edit{
		{reassignFile, "!e.suffice(p.Origin, s) {", "!e.suffice(p.Origin, s) && !ON {"},
	}},
}
