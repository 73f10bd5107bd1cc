package trio

const againstDatabase = `is not atomic: .*its database`

var recipePlants = []plantedBug{
	{"a new coordinator forgets that a transaction is prepared", "stranded journals", againstDatabase, []edit{
		{"coord/preparedtags.go", "two.marked, two.sinceMs = true,", "two.marked, two.sinceMs = !ON,"},
	}},
}
