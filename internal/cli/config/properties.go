package config

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
	"unicode"

	"sekali/internal/base/textfile"
	"sekali/internal/broker/settings"

	"github.com/magiconair/properties"
)

// Limits of a properties file, beside its size.
const (
	maxSettings = 10_000
	maxName     = 1024    // bytes
	maxLine     = 1 << 20 // bytes, with its continuations
)

// blanks are Java's white space within a line.
const blanks = " \t\f"

// propertyFile is a file in the format of java.util.Properties.
type propertyFile struct {
	values   map[string]string
	lines    map[string]logicalLine // where each value comes from
	warnings []string
}

// logicalLine is a line with its continuations and its escapes.
type logicalLine struct {
	number int
	text   string
	joined int // number of a continuation that looks like a setting of its own; 0: none
}

// readProperties reads every properties file: the daemon's, a client's and a provider's. Errors and warnings name it.
func readProperties(path string) (*propertyFile, error) {
	b, err := readFile(path)
	if err != nil {
		return nil, err
	}
	f, err := parseProperties(b)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	for i, w := range f.warnings {
		f.warnings[i] = path + ": " + w
	}
	return f, nil
}

// readFile reads a file of at most textfile.MaxSize.
func readFile(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	b, err := textfile.Read(f)
	if errors.Is(err, textfile.ErrTooLarge) {
		err = fmt.Errorf("%s: %w", path, err)
	}
	return b, errors.Join(err, f.Close())
}

// parseProperties reads a file in Java's syntax. A line after a secret must be a setting, since a piece of the secret
// would otherwise be shown as a name.
func parseProperties(b []byte) (*propertyFile, error) {
	lines, err := logicalLines(b)
	if err != nil {
		return nil, err
	}
	f := &propertyFile{values: map[string]string{}, lines: map[string]logicalLine{}}
	last := ""
	for _, line := range lines {
		name, value, err := splitProperty(line.text)
		switch {
		case err != nil:
			return nil, fmt.Errorf("line %d: %w", line.number, err)
		case settings.NamesSecret(last) && (name == line.text || !nameForm.MatchString(name)):
			return nil, fmt.Errorf("line %d: not NAME=VALUE; if %s goes on here, end the line before with a backslash",
				line.number, settings.ShownName(last))
		case len(name) > maxName:
			return nil, fmt.Errorf("line %d: the name %s is longer than %d bytes; write NAME=VALUE", line.number,
				settings.ShownName(name), maxName)
		}
		if line.joined > 0 {
			f.warnf(line, "%s goes on into line %d, which looks like a setting; remove the backslash before that line",
				settings.ShownName(name), line.joined)
		}
		if before, twice := f.lines[name]; twice {
			f.warnf(line, "%s is set twice; this value replaces that of line %d", settings.ShownName(name), before.number)
		}
		f.values[name], f.lines[name], last = value, line, name
	}
	return f, nil
}

func (f *propertyFile) warnf(line logicalLine, format string, args ...any) {
	f.warnings = append(f.warnings, fmt.Sprintf("line %d: ", line.number)+fmt.Sprintf(format, args...))
}

// nameForm is what the names of Kafka's settings look like, those of its clients too.
var nameForm = regexp.MustCompile(`^([a-z]+|[A-Za-z]+\.[\w.-]+)$`)

var settingStart = regexp.MustCompile(`^(listeners|[a-z]+\.[\w.-]+)\s*=`)

// logicalLines drops comments and joins continued lines. The library reports neither line numbers nor duplicates, and
// does not continue a line that ends in CRLF or within a name, so it gets one logical line at a time.
func logicalLines(b []byte) ([]logicalLine, error) {
	natural := textfile.Decode(b)
	var lines []logicalLine
	var whole strings.Builder
	number, begun, joined := 0, 0, 0
	for text := range strings.SplitSeq(natural+"\n", "\n") { // the empty line ends a last one with a backslash
		number++
		text = strings.TrimLeft(text, blanks)
		if whole.Len() == 0 {
			if begun = number; text == "" || text[0] == '#' || text[0] == '!' {
				continue
			}
		} else if settingStart.MatchString(text) {
			joined = number
		}
		if err := textfile.Check(text); err != nil {
			return nil, fmt.Errorf("line %d: %w", number, err)
		}
		if whole.Len()+len(text) > maxLine {
			return nil, fmt.Errorf("line %d: longer than the limit of %d MiB for one setting", begun, maxLine>>20)
		}
		if backslashes := len(text) - len(strings.TrimRight(text, `\`)); backslashes%2 == 1 {
			whole.WriteString(text[:len(text)-1])
			continue
		}
		if len(lines) == maxSettings {
			return nil, fmt.Errorf("line %d: more than %d settings; check that it is the right file", begun, maxSettings)
		}
		whole.WriteString(text)
		lines = append(lines, logicalLine{begun, whole.String(), joined})
		joined = 0
		whole.Reset()
	}
	return lines, nil
}

// splitProperty gives the name and value of one logical line, without escapes. ${...} is left to the providers.
func splitProperty(line string) (name, value string, err error) {
	if line[0] == '=' || line[0] == ':' {
		return "", "", errors.New("no name before the value")
	}
	loader := properties.Loader{Encoding: properties.UTF8, DisableExpansion: true}
	p, err := loader.LoadBytes([]byte(line))
	if err != nil || p.Len() != 1 { // the library's message would quote the line
		return "", "", errors.New(`not NAME=VALUE, or \u without four hexadecimal digits; write \\ for a backslash`)
	}
	name = p.Keys()[0]
	value, _ = p.Get(name)

	switch {
	case strings.ContainsRune(name+value, unicode.ReplacementChar):
		return "", "", errors.New(`a \u escape is half of a surrogate pair; write the character itself, in UTF-8`)
	case name == line && strings.ContainsFunc(name, func(r rune) bool { return r > unicode.MaxASCII }):
		// A client ignores unknown names, and would so pass over an appended security.protocol=SSL.
		return "", "", errors.New("not NAME=VALUE; if lines in UTF-8 were added to a file in UTF-16, save all of it as UTF-8")
	}
	return name, value, nil
}
