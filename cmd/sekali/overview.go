package main

import (
	"slices"

	"github.com/alecthomas/kong"
)

// headings sort the commands of `sekali --help`, the daily ones first.
var headings = []struct {
	title    string
	commands []string
}{
	{"Every day:", []string{"serve", "topic", "produce", "consume", "group", "queue", "txn"}},
	{"Operation:", []string{"cluster", "config", "bench"}},
	{"Access:", []string{"user", "acl", "quota"}},
	{"Copies and repair:", []string{"mirror", "tier", "backup", "restore", "check", "dump", "export"}},
	{"This program:", []string{"version", "completion", "help"}},
}

// printHelp keeps the program's own help to an overview. The help of a command lists its subcommands.
func printHelp(options kong.HelpOptions, ctx *kong.Context) error {
	if ctx.Selected() != nil {
		return kong.DefaultHelpPrinter(options, ctx)
	}

	for _, command := range ctx.Model.Children {
		for _, heading := range headings {
			if slices.Contains(heading.commands, command.Name) {
				command.Group = &kong.Group{Key: heading.title, Title: heading.title}
			}
		}
	}

	options.NoExpandSubcommands = true
	return kong.DefaultHelpPrinter(options, ctx)
}
