package config

import (
	"errors"
	"regexp"
	"strings"
)

// jaasToken matches a comment, or an option whose value is in double quotes, in single quotes or bare.
var jaasToken = regexp.MustCompile(
	`(?s)/\*.*?\*/|//[^\n]*|([\w.$-]+)\s*=\s*(?:"((?:[^"\\]|\\.)*)"|'((?:[^'\\]|\\.)*)'|([^\s;"']+)(?:[\s;]|$))`)

// Only a backslash and the value's own quote are escaped, so that a password with another backslash stays as it is.
var (
	doubleQuoted = strings.NewReplacer(`\"`, `"`, `\\`, `\`)
	singleQuoted = strings.NewReplacer(`\'`, `'`, `\\`, `\`)
)

// jaasOptions returns the options in the value of sasl.jaas.config.
func jaasOptions(text string) map[string]string {
	options := map[string]string{}
	for _, m := range jaasToken.FindAllStringSubmatch(text, -1) {
		options[m[1]] = doubleQuoted.Replace(m[2]) + singleQuoted.Replace(m[3]) + m[4] // at most one of the three matched
	}
	return options
}

// parseJAAS reads the user name and password out of the value of sasl.jaas.config.
func parseJAAS(text string) (user, password string, err error) {
	options := jaasOptions(text)
	if options["username"] == "" || options["password"] == "" {
		return "", "", errors.New(`sasl.jaas.config holds no username="..." and password="..."; add them, with plain ` +
			`quotes, and end each line of the value but the last with a backslash`)
	}
	return options["username"], options["password"], nil
}
