package recordio

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Layout is a parsed format of records, with the verbs of kcat.
type Layout []layoutPart

// layoutPart is a verb, or else one literal byte.
type layoutPart struct{ verb, literal byte }

// rpkModifier matches the start of what rpk allows after a verb, as in %v{hex}.
var rpkModifier = regexp.MustCompile(`^\{[a-z][a-z0-9]*[\[}]`)

// ParseLayout reads a format such as `%p %o %v\n`.
func ParseLayout(s string) (l Layout, _ error) {
	escapes := map[string]byte{`\n`: '\n', `\t`: '\t', `\r`: '\r', `\0`: 0, `\\`: '\\', "%%": '%'}
	if !strings.Contains(s, "%") {
		return nil, errors.New(`it has no field; write for example '%p %o %k %v\n', or use --json`)
	}

	for s != "" {
		pair := s[:min(2, len(s))]
		switch c, escape := escapes[pair]; {
		case escape:
			l = append(l, layoutPart{literal: c})
			s = s[2:]
		case s[0] != '%' && s[0] != '\\':
			l = append(l, layoutPart{literal: s[0]})
			s = s[1:]
		case s[0] == '%' && strings.ContainsAny(pair[1:], "tpokvshTdKVSx"):
			if rpkModifier.MatchString(s[2:]) {
				return nil, fmt.Errorf("%s takes no modifier in braces; --json prints binary data as base64", pair)
			}
			l = append(l, layoutPart{verb: s[1]})
			s = s[2:]
		default:
			return nil, fmt.Errorf("%q is none of %s", pair, `%t %p %o %k %v %s %h %T %d %K %V %S %x %% \n \t \r \0 \\`)
		}
	}
	return l, nil
}

// HasState reports whether the layout shows the state of a record's transaction.
func (l Layout) HasState() bool { return slices.Contains(l, layoutPart{verb: 'x'}) }

func (o *Output) appendLayout(b []byte, r *kgo.Record, state string) []byte {
	for _, part := range o.Layout {
		switch part.verb {
		case 't':
			b = append(b, r.Topic...)
		case 'p':
			b = strconv.AppendInt(b, int64(r.Partition), 10)
		case 'o':
			b = strconv.AppendInt(b, r.Offset, 10)
		case 'k':
			b = o.appendField(b, r.Key)
		case 'v', 's':
			b = o.appendField(b, r.Value)
		case 'h':
			b = o.appendHeaders(b, r.Headers)
		case 'T':
			b = strconv.AppendInt(b, millis(r.Timestamp), 10)
		case 'd':
			b = time.UnixMilli(millis(r.Timestamp)).UTC().AppendFormat(b, "2006-01-02T15:04:05.000Z")
		case 'K':
			b = appendSize(b, r.Key)
		case 'V', 'S':
			b = appendSize(b, r.Value)
		case 'x':
			b = append(b, state...)
		default:
			b = append(b, part.literal)
		}
	}
	return b
}

func appendSize(b, field []byte) []byte {
	if field == nil {
		return append(b, "-1"...)
	}
	return strconv.AppendInt(b, int64(len(field)), 10)
}

func (o *Output) appendHeaders(b []byte, headers []kgo.RecordHeader) []byte {
	for i, h := range headers {
		if i > 0 {
			b = append(b, ',')
		}
		b = o.appendField(append(o.appendField(b, []byte(h.Key)), '='), h.Value)
	}
	return b
}

func visible(r rune) bool { return unicode.IsGraphic(r) || unicode.Is(unicode.Join_Control, r) }

// appendField appends a key or a value. With Escape, what a terminal would not show as text becomes an escape.
func (o *Output) appendField(b, field []byte) []byte {
	for o.Escape && len(field) > 0 {
		r, n := utf8.DecodeRune(field)
		harmless := visible(r) && (r != utf8.RuneError || n > 1) // a RuneError of one byte is invalid UTF-8
		keptBreak := o.Multiline && (r == '\n' || r == '\t')
		if harmless || keptBreak {
			b = append(b, field[:n]...)
		} else {
			b = append(b, strings.Trim(strconv.QuoteToASCII(string(field[:n])), `"`)...)
		}
		field = field[n:]
	}
	return append(b, field...)
}

// appendEscapedJSON escapes the control and direction characters that JSON allows in a string.
func appendEscapedJSON(b, text []byte) []byte {
	for _, r := range string(text) {
		if visible(r) || r > 0xffff {
			b = utf8.AppendRune(b, r)
		} else {
			b = fmt.Appendf(b, `\u%04x`, r)
		}
	}
	return b
}
