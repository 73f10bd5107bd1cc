package auth

import (
	"encoding/asn1"
	"encoding/hex"
	"slices"
	"strings"
)

// keywords are the attributes that RFC 2253 has a name for. Package pkix knows others, and not all of these.
var keywords = map[string]string{
	"2.5.4.3": "CN", "2.5.4.6": "C", "2.5.4.7": "L", "2.5.4.8": "ST", "2.5.4.9": "STREET", "2.5.4.10": "O",
	"2.5.4.11": "OU", "0.9.2342.19200300.100.1.25": "DC", "0.9.2342.19200300.100.1.1": "UID",
}

// attribute keeps its value as the certificate has it.
type attribute struct {
	Type  asn1.ObjectIdentifier
	Value asn1.RawValue
}

// attributeSET is one part of a name; package asn1 knows a set by the end of the type's name.
type attributeSET []attribute

// distinguishedName spells a subject as Java's X500Principal.getName does, so that rules made for Kafka meet it.
func distinguishedName(subject []byte) (string, bool) {
	var sets []attributeSET
	if rest, err := asn1.Unmarshal(subject, &sets); err != nil || len(rest) > 0 {
		return "", false
	}
	var parts []string
	for _, set := range slices.Backward(sets) {
		var all []string
		for _, a := range set {
			all = append(all, a.text())
		}
		parts = append(parts, strings.Join(all, "+"))
	}
	return strings.Join(parts, ","), true
}

var specials = strings.NewReplacer(",", `\,`, "=", `\=`, "+", `\+`, "<", `\<`, ">", `\>`, "#", `\#`, ";", `\;`,
	`"`, `\"`, `\`, `\\`, "\x00", `\00`)

// text is KEYWORD=value; what has no keyword, or is no string, is told in hexadecimal.
func (a attribute) text() string {
	name, known := keywords[a.Type.String()]
	if !known {
		name = a.Type.String()
	}
	var value string
	if _, err := asn1.Unmarshal(a.Value.FullBytes, &value); err != nil || !known {
		return name + "=#" + hex.EncodeToString(a.Value.FullBytes)
	}
	value = specials.Replace(value)
	rest := strings.TrimLeft(value, " ")
	core := strings.TrimRight(rest, " ")
	return name + "=" + strings.Repeat(`\ `, len(value)-len(rest)) + core + strings.Repeat(`\ `, len(rest)-len(core))
}
