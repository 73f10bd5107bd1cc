package trio

var rebuildPlants = []plantedBug{
	{"R23 rebuilds while several nodes are gone", "lost nodes", `a rebuild begins while`, []edit{
		{"internal/cluster/rebuild.go", "if len(r.Nodes) > 1 || !b.Current() {",
			"if ON && len(r.Nodes) > 1 {\nr.Nodes = r.Nodes[:1]\n} " +
				"else if len(r.Nodes) > 1 || !b.Current() {"},
	}},
}
