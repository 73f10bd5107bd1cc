// Command sekali is the one binary: `sekali serve` is the daemon, the other subcommands are its tools. Tools that talk
// to a daemon do so over the Kafka protocol; check and dump read a data directory and never need one.
package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"reflect"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"sekali/internal/base/proc"
	"sekali/internal/broker/settings"

	"github.com/alecthomas/kong"
)

// Exit codes that scripts may rely on.
const (
	exitOK     = 0
	exitFailed = 1 // the command ran and says no: an error at start, a refused record, damage found
	exitUsage  = 2 // the command could not run: its words are off, or what it needs is not there
)

// version is set by the linker; the build information of the module fills in where it is not.
var version string

// cli is the command line as kong reads it.
type cli struct {
	Serve   serveCmd   `cmd:"" help:"Serve a data directory to Kafka clients."`
	Topic   topicCmd   `cmd:"" help:"List, create, describe, alter, trim, move and delete topics."`
	Produce produceCmd `cmd:"" help:"Write lines of standard input as records, each exactly once."`
	Consume consumeCmd `cmd:"" help:"Write records to standard output."`
	Group   groupCmd   `cmd:"" help:"List, describe and delete consumer groups, and set their offsets."`
	Queue   queueCmd   `cmd:"" help:"Create, list, describe and delete queues, and redrive their dead letters."`
	Txn     txnCmd     `cmd:"" help:"List, describe, prepare and end transactions."`
	Cluster clusterCmd `cmd:"" help:"Show the health of a cluster, and change its nodes."`
	Config  configCmd  `cmd:"" help:"Show the settings in force, and change them without a restart."`
	Bench   benchCmd   `cmd:"" help:"Measure a broker: records a second, latency, processor time."`
	User    userCmd    `cmd:"" help:"List, make and delete those who may log in."`
	ACL     aclCmd     `cmd:"" name:"acl" help:"List, add and delete ACLs: who may do what."`
	Quota   quotaCmd   `cmd:"" help:"List, set and delete quotas: how much a user, client id or address may take."`
	Mirror  mirrorCmd  `cmd:"" help:"Follow a Kafka or sekali cluster offset for offset, and take over from it."`
	Tier    tierCmd    `cmd:"" help:"Show what is in object storage, and take a bucket over."`
	Backup  backupCmd  `cmd:"" help:"Copy the data directory of a running broker, as it is at one moment."`
	Restore restoreCmd `cmd:"" help:"Make a data directory of a backup."`
	Check   checkCmd   `cmd:"" help:"Verify the data directory of a stopped broker; exit 0 clean, 1 damage, 2 not done."`
	Dump    dumpCmd    `cmd:"" help:"Show a file of a data directory as text."`
	Export  exportCmd  `cmd:"" help:"Put the partitions of a stopped broker under a stopped Kafka broker."`
	Version versionCmd `cmd:"" help:"Say what this binary is."`

	Completion completionCmd `cmd:"" help:"Print the script that makes bash, zsh or fish complete sekali's words."`
	Help       helpCmd       `cmd:"" help:"Show the help of a command."`
}

// grammar is what the words are parsed by: the one field of cli that they name, else all. To prepare all commands takes
// kong longer than the daemon takes to start.
func grammar(args []string) any {
	for _, f := range reflect.VisibleFields(reflect.TypeFor[cli]()) {
		if len(args) > 0 && args[0] == strings.ToLower(f.Name) {
			return reflect.New(reflect.StructOf([]reflect.StructField{f})).Interface()
		}
	}
	return &cli{}
}

// streams are what a command reads and writes; tests put buffers in their place.
type streams struct {
	in       io.Reader
	out, err io.Writer

	throttles *throttleWatch // of the command's clients; set by run
}

// exitError carries the exit code of a command that has already said what it had to say.
type exitError struct{ code int }

func (e exitError) Error() string { return fmt.Sprintf("exit %d", e.code) }

func main() {
	if len(os.Args) > 1 && os.Args[1] == "serve" {
		proc.RelaxCollector() // before the command line is parsed, which would begin a collection
	}
	os.Exit(run(os.Args[1:], streams{in: os.Stdin, out: os.Stdout, err: os.Stderr}))
}

// newParser returns a parser of the grammar; exit is called in place of os.Exit once help is printed.
func newParser(grammar any, io streams, exit func(int)) (*kong.Kong, error) {
	return kong.New(grammar,
		kong.Name("sekali"),
		kong.Description("Every record once: a message broker that speaks the Kafka protocol."),
		kong.Writers(io.out, io.err),
		kong.Exit(exit),
		kong.ConfigureHelp(kong.HelpOptions{Compact: true}),
		kong.Help(printHelp),
		kong.TypeMapper(reflect.TypeFor[string](), kong.MapperFunc(decodeString)),
		kong.TypeMapper(reflect.TypeFor[time.Duration](), kong.MapperFunc(decodeDuration)),
		kong.NamedMapper("size", kong.MapperFunc(decodeSize)),
		kong.PostBuild(insertHelpTexts),
		kong.Bind(io),
	)
}

// run parses the words, runs the command they name and returns the exit code.
func run(args []string, io streams) int {
	args = normalize(args)
	code := -1
	io.throttles = &throttleWatch{}
	parser, err := newParser(grammar(args), io, func(n int) { code = n })
	if err != nil {
		fmt.Fprintln(io.err, "sekali:", err)
		return exitUsage
	}
	for _, a := range args {
		// Clients can give groups and transactional ids any bytes as a name. Elsewhere such a word is a mistake.
		if !utf8.ValidString(a) && args[0] != "group" && args[0] != "queue" && args[0] != "txn" {
			fmt.Fprintf(io.err, "sekali: %.200q is not UTF-8\n", settings.ShownName(a))
			return exitUsage
		}
	}
	ctx, err := parser.Parse(args)
	if code >= 0 { // --help has been answered
		return code
	}
	if err != nil {
		fmt.Fprintf(io.err, "sekali: %s\n%s\n", printable(usageText(err, args)), usageAdvice(parser.Model, err, args))
		return exitUsage
	}
	io = io.advising(ctx)
	code = exitCode(ctx.Run(io), io.err)
	io.throttles.report(io.err, code != exitOK)
	return code
}

// usageText is what the parser says of the words. Where they name a secret, a word too many may be its value.
func usageText(err error, args []string) string {
	for _, stray := range []string{"unexpected argument", "unknown flag"} {
		if strings.HasPrefix(err.Error(), stray) && slices.ContainsFunc(args, namesSecretSetting) {
			return stray + " " + settings.Hidden
		}
	}
	return err.Error()
}

// namesSecretSetting tells a setting by its dot from a flag such as --password-file.
func namesSecretSetting(word string) bool {
	name, _, _ := strings.Cut(strings.TrimPrefix(word, "--set="), "=")
	return strings.Contains(name, ".") && settings.NamesSecret(name)
}

func exitCode(err error, w io.Writer) int {
	var exit exitError
	switch {
	case err == nil:
		return exitOK
	case errors.As(err, &exit):
		return exit.code
	}
	fmt.Fprintln(w, "sekali:", printable(err.Error()))
	return exitFailed
}
