package trio

const rejectionFile = "internal/broker/rejection/rejection.go"

var rejectionPlants = []plantedBug{
	{"R20 rejects by an uncommitted end", "rejections behind a tail", `by the uncommitted end`, []edit{
		{rejectionFile, "at := log.Offsets()", "at := log.Offsets()\nif ON { at.End = at.High }"},
	}},
	{"R20 rejects without a confirm round", "rejections by a replaced leader", `by the stale end`, []edit{
		{rejectionFile, "if confirm == nil {", "if ON || confirm == nil {"},
	}},
}
