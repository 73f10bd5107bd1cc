package audit

// Kind is the field "event" of a line.
type Kind string

// The kinds of events that front ends record.
const (
	Login  Kind = "login"
	Denial Kind = "denial"
	Change Kind = "change"
	Backup Kind = "backup"
)

// The kinds of lines about the log itself.
const (
	kindStart Kind = "start"
	kindStop  Kind = "stop"
	kindLost  Kind = "lost"
)

// Outcome is what became of an action.
type Outcome string

// The outcomes.
const (
	Success Outcome = "success"
	Started Outcome = "started" // accepted, and not finished yet
	Unknown Outcome = "unknown" // it returned an error, such as a timeout, and may have taken effect
	Failure Outcome = "failure"
	Denied  Outcome = "denied"
)

// Via is a front end.
type Via string

// The front ends.
const (
	ViaKafka   Via = "kafka"
	ViaHTTP    Via = "http"
	ViaConsole Via = "console"
	ViaAdmin   Via = "admin"
	ViaProcess Via = "process" // the program that runs the node, through the Go API or by itself
	ViaSocket  Via = "socket"  // the socket file in the data directory
)

// Actor is who did something, and from where. What is not known is empty.
type Actor struct {
	Principal string `json:"principal,omitempty"`
	Host      string `json:"host,omitempty"`
	Via       Via    `json:"via,omitempty"`
	Listener  string `json:"listener,omitempty"`
	Mechanism string `json:"mechanism,omitempty"` // of the login, since a token and a password can give one principal
}

// Details are further facts about an event. Values are strings, numbers, booleans, lists of numbers, nil or Details.
type Details map[string]any

// Event is something that happened. Any text in it may come from a client, but none may be a secret or from a record.
type Event struct {
	Kind Kind
	Actor
	ClientID       string
	Action         string // the mechanism of a login, the operation of a denial, the request of a change
	Resource, Name string
	Outcome        Outcome
	Error          string
	Details        Details

	// Routine marks a change that applications make all the time, so that its repeats are counted if they are frequent.
	Routine bool
	// Latest has the values in which such repeats may differ. Their line shows the last value of each key.
	Latest Details
}

func (e *Event) rejected() bool { return e.Outcome == Failure || e.Outcome == Denied }

// countable reports whether repeats of the event share a line. Other changes do not, because their order matters.
func (e *Event) countable() bool { return e.Kind == Login || e.Routine || e.rejected() }

// LoggedIn records a successful login.
func (l *Log) LoggedIn(by Actor, mechanism string) {
	l.Record(Event{Kind: Login, Actor: by, Action: mechanism, Outcome: Success})
}

// LoginFailed records a failed login. The reason must not quote what the client sent.
func (l *Log) LoginFailed(by Actor, mechanism, reason string) {
	l.Record(Event{Kind: Login, Actor: by, Action: mechanism, Outcome: Failure, Error: reason})
}

// Denied records that somebody lacked the right to an operation on a resource.
func (l *Log) Denied(by Actor, operation, resource, name string) {
	l.Record(Event{Kind: Denial, Actor: by, Action: operation, Resource: resource, Name: name, Outcome: Denied})
}

// DeniedAccess records a denial that no ACL could have prevented, such as that of a request before the login.
func (l *Log) DeniedAccess(by Actor, reason string) {
	l.Record(Event{Kind: Denial, Actor: by, Action: "Access", Outcome: Denied, Error: reason})
}
