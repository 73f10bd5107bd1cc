package main

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/alecthomas/kong"
	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/cli/config"
)

// usageExamples show the commands whose form a newcomer is likely to guess wrong.
var usageExamples = map[string]string{
	"sekali serve":        "sekali serve --listen 127.0.0.1:9092, or sekali serve --config server.properties",
	"sekali topic create": "sekali topic create orders --partitions 3",
	"sekali topic alter":  "sekali topic alter orders --set retention.ms=7d",
	"sekali produce":      "echo hello | sekali produce greetings, or cat lines.txt | sekali produce greetings",
	"sekali consume":      "sekali consume greetings --exit-at-end",
	"sekali queue create": "sekali queue create shipping --topic orders",
	"sekali backup":       "sekali backup ./data ./backup",
	"sekali check":        "sekali check ./data",
}

// wrongForm matches the parser's errors about a word too many or too few. An example does not help with a bad value.
var wrongForm = regexp.MustCompile(`^(unexpected argument|unknown flag|missing flags)|expected [a-z ]*"<`)

// usageAdvice says what to type after the parser has rejected the words. It repeats none of them, since one may be a
// secret.
func usageAdvice(app *kong.Application, err error, args []string) string {
	command := commandOf(err)
	help := "Try: " + command + " --help"

	if example := usageExamples[command]; example != "" && wrongForm.MatchString(err.Error()) {
		return "For example: " + example + "\n" + help
	}
	if command == "sekali" && args[0] == "stop" {
		return "A node stops in order at Ctrl-C or SIGTERM, which kill and systemctl stop send.\n" + help
	}
	if meant := commandsMeant(app, args); command == "sekali" && len(meant) > 0 {
		return "Did you mean: " + strings.Join(meant, ", ") + "\n" + help
	}
	return help
}

// commandsMeant finds the commands for words that begin with a verb, such as "status" or "list topics".
func commandsMeant(app *kong.Application, args []string) (meant []string) {
	verb := args[0]
	if verb == "start" || verb == "run" {
		return []string{"sekali serve"}
	}

	for _, leaf := range app.Leaves(true) {
		if leaf.Name != verb && !slices.Contains(leaf.Aliases, verb) {
			continue
		}

		command := "sekali " + leaf.Parent.Name + " " + leaf.Name
		if len(args) > 1 && strings.TrimSuffix(args[1], "s") == leaf.Parent.Name {
			return []string{command}
		}
		meant = append(meant, command)
	}
	return meant
}

// withSettingsMeant adds a suggestion for each mistyped name to the error with which a topic's settings were rejected.
// The words are names, or NAME=VALUE.
func withSettingsMeant(err error, words []string) error {
	if !errors.Is(err, kerr.InvalidConfig) {
		return err
	}

	for _, word := range words {
		name, _, _ := strings.Cut(word, "=")
		if meant := config.TopicSettingMeant(name); meant != "" {
			err = fmt.Errorf("%w\nDid you mean: %s", err, meant)
		}
	}
	return err
}
