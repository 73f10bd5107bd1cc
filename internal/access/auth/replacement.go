package auth

import (
	"strconv"
	"strings"
)

// expandTemplate translates the replacement of a mapping rule from Java's syntax into that of regexp.Expand, for a
// pattern with that many groups. A backslash makes the next character literal.
func expandTemplate(replacement string, groups int) string {
	var out strings.Builder
	for rest := replacement; rest != ""; {
		n := 1
		switch {
		case strings.HasPrefix(rest, `\$`), strings.HasPrefix(rest, "$$"):
			out.WriteString("$$")
			n = 2
		case rest[0] == '\\' && len(rest) > 1:
			out.WriteByte(rest[1])
			n = 2
		case rest[0] == '$' && digitAt(rest, 1):
			var group int
			group, n = groupReference(rest, groups)
			if group > groups && groups > 0 {
				out.WriteString("$" + rest[:n]) // Kafka keeps a reference to a missing group as text
			} else {
				out.WriteString("${" + strconv.Itoa(group) + "}")
			}
		default:
			out.WriteByte(rest[0])
		}
		rest = rest[n:]
	}
	return out.String()
}

// groupReference reads "$N" at the start of s. Digits after the first belong to it while they name a group.
func groupReference(s string, groups int) (group, length int) {
	group, length = int(s[1]-'0'), 2
	for digitAt(s, length) && group*10+int(s[length]-'0') <= groups {
		group = group*10 + int(s[length]-'0')
		length++
	}
	return group, length
}

func digitAt(s string, i int) bool { return i < len(s) && '0' <= s[i] && s[i] <= '9' }
