package main

import (
	"flag"
	"fmt"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/alecthomas/kong"
)

var updateReference = flag.Bool("update", false, "rewrite docs/reference/commands.md and the list of words")

const commandsIntro = `<!-- Written by: go test ./cmd/sekali -run CommandsPage -update -->
# Commands

This page lists every command with its arguments and flags, as ` + "`--help`" + ` does. For examples, and how values are
written, read [the command line](../command-line.md).
`

// TestCommandsPage: the manual's page has every command and flag of the parser.
func TestCommandsPage(t *testing.T) {
	parser, err := newParser(&cli{}, streams{}, func(int) {})
	ok(t, err)

	page := commandsPage{connection: connectionFlags(t)}
	page.write(parser.Model.Node)

	const file = "../../docs/reference/commands.md"
	if *updateReference {
		ok(t, os.WriteFile(file, []byte(page.String()), 0o644))
	}
	if have, err := os.ReadFile(file); err != nil || string(have) != page.String() {
		t.Errorf("docs/reference/commands.md is out of date (%v); run: go test ./cmd/sekali -run CommandsPage -update", err)
	}
}

// connectionFlags are the table rows of the flags that all clients of a daemon share. The page lists them once.
func connectionFlags(t *testing.T) []string {
	parser, err := newParser(&clientFlags{}, streams{}, func(int) {})
	ok(t, err)
	return flagRows(parser.Model.Node)
}

type commandsPage struct {
	strings.Builder
	connection []string
	earlier    []commandFlags
}

// commandFlags are the rows in the table of one command.
type commandFlags struct {
	name string
	rows []string
}

func (p *commandsPage) write(root *kong.Node) {
	p.WriteString(commandsIntro)

	var index []string
	for _, n := range root.Children {
		index = append(index, fmt.Sprintf("| [%s](#%[1]s) | %s |", n.Name, asMarkdown(n.Help)))
	}
	p.table("command", index)

	p.WriteString("\n## Connection flags\n\nThe commands that talk to a running broker share these flags.\n")
	p.table("flag", p.connection)

	for _, n := range root.Children {
		p.command(n)
	}
}

func (p *commandsPage) command(n *kong.Node) {
	if n.Hidden {
		return
	}
	name := commandName(n)
	level := min(2+strings.Count(name, " "), 3)
	fmt.Fprintf(p, "\n%s %s\n\n%s\n", strings.Repeat("#", level), name, asMarkdown(n.Help))

	if n.Detail != "" {
		fmt.Fprintf(p, "\n%s\n", detailAsMarkdown(n.Detail))
	}
	if n.Leaf() {
		p.usage(name, n)
	}
	for _, child := range n.Children {
		p.command(child)
	}
}

func (p *commandsPage) usage(name string, n *kong.Node) {
	words := []string{"sekali", name}
	var rows []string
	for _, arg := range n.Positional {
		words = append(words, arg.Summary())
		if arg.Help != "" {
			rows = append(rows, valueRow(arg.Summary(), arg))
		}
	}

	flags := flagRows(n)
	own := slices.DeleteFunc(slices.Clone(flags), func(row string) bool { return slices.Contains(p.connection, row) })
	if len(flags)-len(own) == len(p.connection) {
		flags = own
		words = append(words, "[connection flags]")
	}
	fmt.Fprintf(p, "\n    %s\n", strings.Join(words, " "))

	shared := p.sharedWithEarlier(flags)
	flags = slices.DeleteFunc(flags, func(row string) bool { return slices.Contains(shared.rows, row) })
	p.earlier = append(p.earlier, commandFlags{name, flags})

	if len(shared.rows) > 0 {
		var names []string
		for _, row := range shared.rows {
			names = append(names, "`"+flagInRow.FindString(row)+"`")
		}
		fmt.Fprintf(p, "\nAs for [%s](#%s): %s.\n", shared.name, strings.ReplaceAll(shared.name, " ", "-"),
			strings.Join(names, ", "))
	}
	p.table("argument or flag", append(rows, flags...))
}

var flagInRow = regexp.MustCompile("--[^ `]+")

// sharedWithEarlier finds the earlier command that explains most of some flags, and returns those. A single flag is
// not worth a link.
func (p *commandsPage) sharedWithEarlier(flags []string) (most commandFlags) {
	for _, other := range p.earlier {
		both := slices.DeleteFunc(slices.Clone(flags), func(row string) bool { return !slices.Contains(other.rows, row) })
		if len(both) > max(len(most.rows), 1) {
			most = commandFlags{other.name, both}
		}
	}
	return most
}

func (p *commandsPage) table(first string, rows []string) {
	if len(rows) > 0 {
		fmt.Fprintf(p, "\n| %s | meaning |\n|---|---|\n%s\n", first, strings.Join(rows, "\n"))
	}
}

// commandName is the words that select a command, without the program's name.
func commandName(n *kong.Node) string {
	if n.Parent.Parent == nil {
		return n.Name
	}
	return commandName(n.Parent) + " " + n.Name
}

// flagRows describes the flags of a command, with those that it inherits.
func flagRows(n *kong.Node) (rows []string) {
	for _, f := range slices.Concat(n.AllFlags(true)...) {
		if f.Name == "help" {
			continue
		}

		spelling := "--" + f.Name
		if f.Tag.Negatable != "" {
			spelling = "--[no-]" + f.Name
		}
		if f.Short != 0 {
			spelling = fmt.Sprintf("-%c, %s", f.Short, spelling)
		}
		if !f.IsBool() && !f.IsCounter() {
			spelling += " " + placeholder(f)
		}
		rows = append(rows, valueRow(spelling, f.Value))
	}
	return rows
}

func placeholder(f *kong.Flag) string {
	switch {
	case f.PlaceHolder != "":
		return f.PlaceHolder
	case f.Target.Type() == reflect.TypeFor[time.Duration]():
		return "DURATION"
	case f.Target.CanInt():
		return "N"
	}
	return "VALUE"
}

func valueRow(spelling string, v *kong.Value) string {
	meaning := asMarkdown(v.Help)
	if v.Enum != "" {
		meaning += " One of: `" + strings.Join(v.EnumSlice(), "`, `") + "`."
	}
	if v.Default != "" {
		meaning += " Default: `" + v.Default + "`."
	}
	if v.Flag != nil && v.Required {
		meaning += " Required."
	}
	return fmt.Sprintf("| `%s` | %s |", strings.ReplaceAll(spelling, "|", "` or `"), meaning)
}

var flagInText = regexp.MustCompile(`--[a-z][a-z-]*`)

// asMarkdown keeps a help text from being read as markup, and sets the flags that it names as code.
func asMarkdown(help string) string {
	escaped := strings.NewReplacer(`\`, `\\`, "|", `\|`, "*", `\*`, "<", "&lt;", "__", `\_\_`).Replace(help)
	return flagInText.ReplaceAllString(escaped, "`$0`")
}

// detailAsMarkdown converts the paragraphs of a help text. An indented paragraph is code in Markdown too.
func detailAsMarkdown(detail string) string {
	paragraphs := strings.Split(detail, "\n\n")
	for i, paragraph := range paragraphs {
		if !strings.HasPrefix(paragraph, "    ") {
			paragraphs[i] = asMarkdown(strings.ReplaceAll(paragraph, "\n", " "))
		}
	}
	return strings.Join(paragraphs, "\n\n")
}
