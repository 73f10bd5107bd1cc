package settings

import (
	"fmt"
	"regexp"
	"strings"
)

// This daemon's only secret settings are the passwords of stores and PEM text, for which Get returns Hidden. Kafka has
// more, and they are given to it. So the value of a setting that is not ours is never shown, which holds for a misspelt
// name, too. What is here is for the secret that a slip of the hand has put into a name, or into the value of one of
// ours.

// Hidden stands in a message where something is left out that may be a secret.
const Hidden = "[hidden]"

var (
	secretName   = regexp.MustCompile(`(?i)password|jaas\.config|keystore\.key|secret`)
	secretInside = regexp.MustCompile(
		`(?i)(password|jaas\.config|keystore\.key|\.secret|secret\.key)\s*=|PRIVATE KEY-----`)
	urlPassword = regexp.MustCompile(`://[^\s/,@:]*:[^\s,@]+@`)
	invisible   = regexp.MustCompile(`[\p{Cc}\p{Cf}\p{Z}]`)
	restOfName  = regexp.MustCompile(`^(\.[a-z]+)*$`)
)

// NamesSecret reports whether text holds the name of a setting whose value is a secret.
func NamesSecret(text string) bool { return secretName.MatchString(text) }

// HoldsSecret reports whether a value holds a private key, a URL with a password, or a secret setting that has run
// into it.
func HoldsSecret(value string) bool {
	return strings.ContainsAny(value, "=-@") && (secretInside.MatchString(value) || urlPassword.MatchString(value))
}

// ShownName is what a message may show of a word that was to be the name of a setting: Hidden takes the place of what
// follows a separator, or the name of a secret. Long names are cut and invisible characters escaped.
func ShownName(word string) string {
	const most = 120 // characters
	name := fmt.Sprintf("%.*s", most, word)
	cut := name != word
	word = name
	if i := strings.IndexAny(name, "=: \t\n"); i >= 0 {
		name = name[:i]
	}
	if at := secretName.FindStringIndex(name); at != nil && !restOfName.MatchString(name[at[1]:]) {
		name = name[:at[1]]
	}
	if name != word {
		name += Hidden
	} else if cut {
		name += "..."
	}
	return invisible.ReplaceAllStringFunc(name, func(s string) string { return fmt.Sprintf(`\u%04x`, []rune(s)[0]) })
}
