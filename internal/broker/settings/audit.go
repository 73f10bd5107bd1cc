package settings

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// auditSettings are not dynamic, so that no client can turn the audit log off.
func auditSettings() []Setting {
	return []Setting{{Name: "sekali.audit.file", Type: kmsg.ConfigTypeString,
		Doc: "The file of the audit log, or - for standard output. With none or an empty value, the log is off.",
		get: (*Config).AuditFile, set: setAuditFile}}
}

func setAuditFile(c *Config, v string) error {
	switch strings.ToLower(v) {
	case "none":
		v = ""
	case "stdout", "/dev/stdout":
		v = "-"
	}
	c.auditFile = v
	return nil
}

// AuditFile is the path of the audit log, "-" for standard output, or empty.
func (c *Config) AuditFile() string { return c.auditFile }

// ShownValue is what a log may show of a value that was accepted for a setting.
func ShownValue(name, value string) string {
	urlWithCredentials := strings.Contains(value, "://") && strings.ContainsAny(value, "@?")
	if isSecret(name) || NamesSecret(name) || HoldsSecret(value) || urlWithCredentials {
		return Hidden
	}
	return value
}
