// Package protect decides what a protected topic rejects: its deletion, a trim, an unclean election, and every change
// of its settings that keeps less.
//
// The callers ask inside the change that they are about to commit, so that no other request comes between the check and
// the change. A change of the brokers' defaults is not checked, since it may come from a settings file or a restore. A
// protected topic has a floor under each default instead: see floor.go.
package protect

import (
	"fmt"
	"strings"

	"sekali/internal/base/shell"
	"sekali/internal/mirror/owner"
)

// Setting is the topic setting that protects a topic.
const Setting = "sekali.protected"

// Asked reports whether a topic's own settings ask for protection.
func Asked(own map[string]string) bool {
	return strings.EqualFold(strings.TrimSpace(own[Setting]), "true")
}

// On reports whether a topic with these own settings is protected. A mirror's copy is not, since it must follow its
// source's deletions. It has the source's setting, and so is protected from the takeover on.
func On(own map[string]string) bool { return Asked(own) && own[owner.Setting] == "" }

// Error rejects a request for a protected topic.
type Error struct {
	Topic string
	Loss  string // what the request would do
}

// lift is part of the text of every Error.
const lift = ". To allow that, first lift the protection by itself: "

// Error names the loss and the command that allows it.
func (e *Error) Error() string {
	command := shell.Command("sekali topic alter", e.Topic, "--set "+Setting+"=false")
	return fmt.Sprintf("topic %s is protected, and %s", e.Topic, e.Loss) + lift + command
}

// IsMessage reports whether a broker's message is the text of an Error. The protocol has no code for it alone.
func IsMessage(text string) bool { return strings.Contains(text, lift) }

// Deletion is the rejection of a topic's deletion.
func Deletion(topic string) error {
	return &Error{topic, "its deletion would lose all its records and the positions of its readers"}
}

// Trim is the rejection of the deletion of a partition's records below an offset.
func Trim(topic string, partition int32, before int64) error {
	return &Error{topic, fmt.Sprintf("the trim would lose the records of partition %d below offset %d", partition, before)}
}

// Election is the rejection of an unclean election.
func Election(topic string) error {
	return &Error{topic, "an unclean election would lose the acknowledged records that the new leader lacks"}
}
