// Package owner names the process that may write a mirror's topics. The daemon and the mirror share it.
package owner

import (
	"errors"
	"regexp"
	"strconv"
	"strings"
)

const (
	// Setting is the topic setting that holds a topic's Owner.
	Setting = "sekali.mirror"
	// JournalPrefix and a mirror's name make the name of its journal topic.
	JournalPrefix = "__mirror."
	// KeptPrefix begins the name of a topic with overridden records.
	KeptPrefix = JournalPrefix + "kept."
	// Discarding is the name of the owner that keeps clients from writing a topic while it is discarded.
	Discarding = "__discard"
)

// OfKept owns the topics with overridden records.
var OfKept = Owner{Name: "__kept", Generation: 1}

// These join a DiscardCommand to a message about a topic that has failed, or that the source has deleted.
const (
	AdviseAnew = "; discarding it helps only while the source works; to see what copying it anew would delete and " +
		"keep, run: "
	AdviseAside = "; to see how its copy would be set aside, run: "
)

// WithoutDiscard returns a message without its advice to discard a topic.
func WithoutDiscard(message string) string {
	message, _, _ = strings.Cut(message, AdviseAnew)
	message, _, _ = strings.Cut(message, AdviseAside)
	return message
}

// DiscardCommand returns the command that shows what would go with a topic. Each of flags follows a space.
func DiscardCommand(topic, flags string) string {
	if strings.HasPrefix(topic, "-") {
		return "sekali mirror discard" + flags + " -- " + topic
	}
	return "sekali mirror discard " + topic + flags
}

// Owner is one generation of a mirror. The zero value stands for an ordinary topic or client.
type Owner struct {
	Name       string
	Generation int64 // at least 1
}

// String returns NAME/GENERATION, or nothing for the zero value.
func (o Owner) String() string {
	if o == (Owner{}) {
		return ""
	}
	return o.Name + "/" + strconv.FormatInt(o.Generation, 10)
}

// Parse accepts exactly what String returns for a valid Owner, so that owners can be compared as text.
func Parse(text string) (o Owner, ok bool) {
	name, number, _ := strings.Cut(text, "/")
	n, err := strconv.ParseInt(number, 10, 64)
	o = Owner{name, n}
	if err != nil || n < 1 || CheckName(name) != nil || o.String() != text {
		return Owner{}, text == ""
	}
	return o, true
}

var validName = regexp.MustCompile(`^[a-zA-Z0-9._-]{1,200}$`)

// CheckName rejects a name that a mirror cannot have.
func CheckName(name string) error {
	if !validName.MatchString(name) {
		return errors.New("a mirror's name has 1 to 200 ASCII letters, digits, '.', '_' and '-'")
	}
	return nil
}

// IsJournal reports whether a topic with this value of Setting is a mirror's journal.
func IsJournal(topic, setting string) bool {
	return setting != "" && strings.HasPrefix(topic, JournalPrefix)
}
