package broker

import (
	"time"

	"sekali/internal/front"
)

// The two lists behind the alerts for groups. Each program is called at every step of an alertDrill, with a group of
// its own. Most that change, or fail, do so at turnAt.

// healthyPrograms must never page.
var healthyPrograms = map[string]func(*drillGroup){
	"keeps-up":            func(g *drillGroup) { g.member("a", "pay").read("pay") },
	"assigns-itself":      func(g *drillGroup) { g.commit("pay", g.ends["pay"]) },
	"reads-a-quiet-topic": func(g *drillGroup) { g.member("a", "history").read("history") },
	"reads-a-backfill":    func(g *drillGroup) { g.member("a", "backfill").read("backfill") },
	"reads-a-table":       func(g *drillGroup) { g.member("a", "table").read("table") },
	"begins-at-the-end":   func(g *drillGroup) { g.member("a", "history") },
	"has-a-changelog":     func(g *drillGroup) { g.member("a", "pay", "changelog__counts").read("pay") },
	"console-consumer-1":  func(g *drillGroup) { g.member("a", "pay") },

	"has-a-changelog-and-the-hold": func(g *drillGroup) {
		g.hold("pay")
		g.member("a", "pay", "changelog__counts").read("pay")
	},
	"runs-every-ten-minutes": func(g *drillGroup) {
		if g.now%(10*time.Minute) == 0 {
			g.member("a", "pay").read("pay")
		}
	},
	"catches-up-with-history": func(g *drillGroup) {
		g.member("a", "history").commit("history", min(int64(g.now/drillStep), g.ends["history"]))
	},
	"has-left-a-topic": func(g *drillGroup) {
		redeploys := 15*time.Minute < g.now && g.now < 18*time.Minute
		if g.early() {
			g.member("a", "pay", "brief").read("pay", "brief")
		} else if !redeploys {
			g.member("b", "pay").read("pay")
		}
	},
	"has-a-member-for-each-topic": func(g *drillGroup) {
		g.member("a", "pay").read("pay")
		g.member("b", "brief").read("brief")
	},
	"looks-once-and-goes": func(g *drillGroup) {
		if g.early() {
			g.member("a", "pay")
		}
	},
	"works-a-queue-of-a-backfill": func(g *drillGroup) {
		g.beginQueue("backfill")
		got, err := g.client().Take(g.t.Context(), g.id, "backfill", front.TakeOptions{MaxRecords: 9, Wait: time.Second})
		frontWant(g.t, "take", err, nil)
		frontWant(g.t, "accept", g.client().Settle(g.t.Context(), front.Verdict{Ack: front.Accept}, got.Receipts...), nil)
	},
}

// stuckGroups must page from pagedAt on.
var stuckGroups = map[string]func(*drillGroup){
	"stops":                     stopsIn("pay"),
	"stops-in-a-backfill":       stopsIn("backfill"),
	"stops-in-a-table":          stopsIn("table"),
	"stops-and-loses-records":   stopsIn("brief"),
	"fails-at-its-first-record": func(g *drillGroup) { g.member("a", "pay") },
	"fails-at-a-table":          func(g *drillGroup) { g.member("a", "table") },
	"fails-in-its-second-topic": func(g *drillGroup) { g.member("a", "history", "pay").read("history") },
	"commits-the-same-offset":   func(g *drillGroup) { g.member("a", "pay").commit("pay", 1) },
	"fails-in-a-second-table":   func(g *drillGroup) { g.member("a", "pay", "table").read("pay") },
	"is-too-slow":               func(g *drillGroup) { g.member("a", "pay").commit("pay", g.ends["pay"]/10) },
	"is-a-queue-without-worker": func(g *drillGroup) { g.beginQueue("pay") },

	"assigns-itself-and-stops": func(g *drillGroup) {
		if g.early() {
			g.commit("pay", g.ends["pay"])
		}
	},
	"stops-before-it-commits-in-a-table": func(g *drillGroup) {
		if g.early() {
			g.member("a", "history", "table").read("history")
		}
	},
	"stops-with-the-hold": func(g *drillGroup) {
		g.hold("pay")
		stopsIn("pay")(g)
	},
	"has-left-a-held-topic": func(g *drillGroup) {
		g.hold("pay")
		if g.early() {
			g.member("a", "history", "pay").read("history", "pay")
		} else {
			g.member("b", "history").read("history")
		}
	},
	"loses-the-member-for-one-topic": func(g *drillGroup) {
		g.member("b", "history").read("history")
		stopsIn("pay")(g)
	},
	"loses-a-member-in-a-deployment": func(g *drillGroup) {
		if g.now == 0 || g.now > 3*time.Minute {
			g.member("b", "history").read("history")
		}
		stopsIn("pay")(g)
	},
	"loses-its-member-with-more-topics": func(g *drillGroup) {
		g.member("b", "history").read("history")
		if g.now < 8*time.Minute {
			g.member("a", "history", "brief").read("brief")
		}
	},
	"loses-a-program-that-takes-turns": func(g *drillGroup) {
		stopsIn("pay")(g)
		if !g.early() && g.now%(5*time.Minute) == 0 {
			g.member("b", "history").read("history")
		}
	},
	"has-lost-a-member-that-no-poll-saw": func(g *drillGroup) {
		if g.now == 0 {
			g.commit("pay", g.ends["pay"])
		}
		g.member("b", "history").read("history")
	},
	"stops-and-lends-its-name": func(g *drillGroup) {
		stopsIn("pay")(g)
		if g.now == 5*time.Minute {
			g.member("operator", "history").read("history")
		}
	},
}

func stopsIn(topic string) func(*drillGroup) {
	return func(g *drillGroup) {
		if g.early() {
			g.member("a", topic).read(topic)
		}
	}
}
