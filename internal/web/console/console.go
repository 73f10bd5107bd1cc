// Package console serves read-only HTML pages about a node or a cluster. It gathers a Report from each node, removes
// what the viewer may not see, and renders the rest with html/template.
package console

import (
	"bytes"
	"cmp"
	"context"
	"embed"
	"html/template"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"

	"sekali/internal/access/audit"
	"sekali/internal/access/auth"
	"sekali/internal/clock"
	"sekali/internal/front/search"
	"sekali/internal/web/gate"
)

// Path is where the console is mounted.
const Path = "/console"

const (
	policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
		"form-action 'self'; base-uri 'none'; frame-ancestors 'none'"

	// pagesAtOnce bounds what viewers can take from producers; further requests wait.
	pagesAtOnce = 4
)

var (
	//go:embed pages/*.html
	pageFiles embed.FS
	//go:embed assets
	assetFiles embed.FS

	assetTypes = map[string]string{
		"console.css": "text/css; charset=utf-8", "console.js": "text/javascript; charset=utf-8", "icon.svg": "image/svg+xml",
	}
)

// route is one page: its template, the entry of the menu that it belongs to, and what gathers its data.
type route struct {
	template, menu string
	build          func(*visit) (any, *failure)
}

// routes and templates are no variables, whose initializers would link the pages and html/template into programs that
// only connect to a daemon.
func routes() map[string]route {
	return map[string]route{
		"":             {"overview", "Overview", (*visit).overview},
		"producers":    {"producers", "Producers", (*visit).producers},
		"producer":     {"producer", "Producers", (*visit).producer},
		"transactions": {"transactions", "Transactions", (*visit).transactions},
		"topics":       {"topics", "Topics", (*visit).topics},
		"topic":        {"topic", "Topics", (*visit).topic},
		"records":      {"records", "Topics", (*visit).records},
		"search":       {"find", "Topics", (*visit).find},
		"groups":       {"groups", "Groups", (*visit).groups},
		"group":        {"group", "Groups", (*visit).group},
		"queues":       {"queues", "Queues", (*visit).queues},
		"queue":        {"group", "Groups", (*visit).group},
		"quotas":       {"quotas", "Quotas", (*visit).quotas},
		"mirrors":      {"mirrors", "Mirrors", (*visit).mirrors},
		"tiering":      {"tiering", "Tiering", (*visit).tiering},
		"nodes":        {"nodes", "Nodes", (*visit).nodes},
	}
}

func (c *Console) parseTemplates() (*template.Template, error) {
	links := template.FuncMap{"recordLink": c.recordLink}
	return template.New("").Funcs(helpers()).Funcs(links).ParseFS(pageFiles, "pages/*.html")
}

// Config is what the console needs of its node.
type Config struct {
	Source     Source
	Clock      clock.Clock
	Authorizer *auth.Authorizer // nil: everybody may do everything
	Audit      *audit.Log       // nil: off
	ClusterID  string
	Node       int32
	Bootstrap  string   // a Kafka address, for the commands that pages show
	URLs       []string // of the HTTP listeners
	AdminOpen  bool     // the admin port is on loopback, and the node has neither ACLs nor logins

	// TopicID returns the id of the topic that has a name, or "".
	TopicID func(name string) string
	// Search returns the Brokers and Throttled with which a viewer searches.
	Search func(auth.Principal) search.Config
	// Queues is nil if pages are to show no letters and no keys.
	Queues QueueSource
	// Mirrors returns the mirrors that write to this cluster. It is nil if the program cannot read their journals.
	Mirrors func(context.Context) ([]Mirror, error)
	// IsJournal reports whether a topic may be the journal of a mirror. Nil means that none is.
	IsJournal func(topic string) bool
}

// Console is the pages of one node.
type Console struct {
	cfg      Config
	turns    chan struct{}
	searches chan struct{} // turns of their own, so that searches delay no other page

	templates   func() (*template.Template, error)
	letterLists letterLists
}

// New returns a console. It starts nothing.
func New(cfg Config) *Console {
	c := &Console{cfg: cfg, turns: make(chan struct{}, pagesAtOnce), searches: make(chan struct{}, pagesAtOnce)}
	c.templates = sync.OnceValues(c.parseTemplates)
	return c
}

// Listener is the handler for HTTP listeners. A caller sees what the same Kafka requests would show them.
func (c *Console) Listener() http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		caller, ok := gate.CallerOf(r.Context())
		c.serve(w, r, &visit{who: auth.Principal{Name: caller.Principal, Host: caller.Host}, private: true,
			actor: caller.Actor(audit.ViaConsole)}, ok)
	})
}

// Admin is the handler for the admin port. It shows names and numbers if Config.AdminOpen and the request names a
// loopback host, and else where to log in.
func (c *Console) Admin() http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		host, _, _ := net.SplitHostPort(r.RemoteAddr)
		v := &visit{actor: audit.Actor{Host: host, Via: audit.ViaAdmin}}
		c.serve(w, r, v, c.cfg.AdminOpen && gate.LoopbackHost(r.Host))
	})
}

// failure is a page that says why there is no other.
type failure struct {
	Status      int
	Title, Text string
}

func (c *Console) serve(w http.ResponseWriter, r *http.Request, v *visit, admitted bool) {
	h := w.Header()
	h.Set("Content-Security-Policy", policy)
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Cache-Control", "no-store")
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	h.Set("Referrer-Policy", "no-referrer")

	name := strings.Trim(strings.TrimPrefix(r.URL.Path, Path), "/")
	to, known := routes()[name]
	switch {
	case r.Method != http.MethodGet && r.Method != http.MethodHead:
		h.Set("Allow", "GET, HEAD")
		http.Error(w, "The console is read-only.", http.StatusMethodNotAllowed)
	case crossOrigin(r):
		c.cfg.Audit.DeniedAccess(v.actor, "cross-origin")
		http.Error(w, "The console does not respond to pages of another origin.", http.StatusForbidden)
	case assetTypes[name] != "":
		h.Set("Content-Type", assetTypes[name])
		http.ServeFileFS(w, r, assetFiles, "assets/"+name)
	case !admitted:
		c.cfg.Audit.DeniedAccess(v.actor, "unauthenticated")
		c.render(w, http.StatusForbidden, "closed", &page{Title: "Log in", Data: c.cfg.URLs})
	case !known:
		v.Console = c
		v.fail(w, "", notFound("No such page", "Choose one from the menu."))
	default:
		v.Console = c
		v.ctx, v.query = r.Context(), r.URL.Query()
		v.show(w, to)
	}
}

// crossOrigin reports whether a page of another origin made the request. Following a link from there is allowed.
func crossOrigin(r *http.Request) bool {
	if origin := r.Header.Get("Origin"); origin != "" {
		if u, err := url.Parse(origin); err != nil || !strings.EqualFold(u.Host, r.Host) {
			return true
		}
	}

	site := r.Header.Get("Sec-Fetch-Site")
	return (site == "cross-site" || site == "same-site") && r.Header.Get("Sec-Fetch-Dest") != "document"
}

// page is the data of the frame around every page.
type page struct {
	Title, Menu string
	ClusterID   string
	Node        int32
	User        string // empty on the admin port
	Private     bool
	Live        bool // the script refreshes it
	Missing     []missingNode
	Loading     bool
	Withheld    bool
	Notices     []noticeCard
	Recently    string // the time that the figures of producers cover
	Data        any
}

func (v *visit) frame(title, menu string, data any) *page {
	return &page{
		Title: title, Menu: menu, ClusterID: v.cfg.ClusterID, Node: v.cfg.Node, User: v.who.Name, Private: v.private,
		Missing: v.missingNodes(), Loading: v.loading, Withheld: v.withheld,
		Notices: v.notices, Recently: v.recently, Data: data,
	}
}

func (v *visit) show(w http.ResponseWriter, to route) {
	data, failed := v.inTurn(to)
	if failed != nil {
		v.fail(w, to.menu, failed)
		return
	}

	p := v.frame(to.menu, cmp.Or(v.menu, to.menu), data)
	if v.title != "" {
		p.Title = v.title
	}
	p.Live = to.template != "records" && to.template != "find"
	v.render(w, http.StatusOK, to.template, p)
}

func (v *visit) inTurn(to route) (any, *failure) {
	turns := v.turns
	if to.template == "find" {
		turns = v.searches
	}

	select {
	case turns <- struct{}{}:
		defer func() { <-turns }()
		return to.build(v)
	case <-v.ctx.Done():
		return nil, &failure{Status: http.StatusServiceUnavailable, Title: "Busy", Text: "Load the page again."}
	}
}

func (v *visit) fail(w http.ResponseWriter, menu string, f *failure) {
	v.render(w, f.Status, "failure", v.frame(f.Title, menu, f))
}

func (c *Console) render(w http.ResponseWriter, status int, name string, p *page) {
	var body bytes.Buffer
	t, err := c.templates()
	if err == nil {
		err = t.ExecuteTemplate(&body, name, p)
	}
	if err != nil {
		http.Error(w, "The page could not be rendered: "+err.Error(), http.StatusInternalServerError)
		return
	}

	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.WriteHeader(status)
	_, _ = w.Write(body.Bytes()) // a viewer may go away
}

func notFound(title, text string) *failure {
	return &failure{Status: http.StatusNotFound, Title: title, Text: text}
}

// denied audits that the viewer lacks the ACL that a page needs, and names it.
func (v *visit) denied(op auth.Operation, kind auth.ResourceType, name string) *failure {
	v.cfg.Audit.Denied(v.actor, op.String(), kind.String(), name)

	var acl string
	for word := range strings.SplitSeq(op.String(), "_") {
		acl += word[:1] + strings.ToLower(word[1:])
	}
	acl += " on the " + strings.ToLower(kind.String())
	return &failure{Status: http.StatusForbidden, Title: "Not allowed",
		Text: "This page needs " + acl + ". An administrator grants it with `sekali acl add`."}
}
