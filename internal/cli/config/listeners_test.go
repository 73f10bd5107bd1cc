package config

import (
	"strings"
	"testing"
)

func TestABareAddressReplacesNoSecuredListener(t *testing.T) {
	for _, c := range []struct {
		file, protocols, flag string
		rejected              bool
	}{
		{"SASL_PLAINTEXT://:9092", "", "0.0.0.0:9092", true},
		{"SSL://:9092", "", "127.0.0.1:9092", true},
		{"A://:9092,B://:9093", "A:PLAINTEXT,B:SASL_PLAINTEXT", "0.0.0.0:9092", true},
		{"SASL_PLAINTEXT://:9092", "", "SASL_PLAINTEXT://0.0.0.0:9092", false},
		{"SASL_PLAINTEXT://:9092", "", "PLAINTEXT://0.0.0.0:9092", false},
		{"PLAINTEXT://:9092", "PLAINTEXT:SASL_PLAINTEXT", "0.0.0.0:9092", false},
		{"PLAINTEXT://:9092", "", "0.0.0.0:9092", false},
	} {
		file := Layer{Source: "file", Values: map[string]string{"listeners": c.file}}
		if c.protocols != "" {
			file.Values["listener.security.protocol.map"] = c.protocols
		}

		between := Layer{Source: "--set", Values: map[string]string{"listeners": "kafka-ssl:9092"}}
		_, err := Resolve(file, between, Layer{Source: "flag", Values: map[string]string{"listeners": c.flag}})
		if c.rejected != (err != nil) || c.rejected && !strings.Contains(err.Error(), "NAME://"+c.flag) {
			t.Errorf("%s in place of %s: %v", c.flag, c.file, err)
		}
	}
}
