package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"sekali/internal/access/auth"
	"sekali/internal/broker"
	"sekali/internal/cli/config"
)

const (
	initialUserSetting     = "sekali.initial.user"
	initialPasswordSetting = "sekali.initial.password.file"

	initialUserFlag     = "--initial-user (" + initialUserSetting + ")"
	initialPasswordFlag = "--initial-password-file (" + initialPasswordSetting + ")"
)

// checkInitialUser rejects settings that could never create a user.
func checkInitialUser(conf *config.Resolved) error {
	name, file := conf.Get(initialUserSetting), conf.Get(initialPasswordSetting)
	switch {
	case name == "" && file == "":
		return nil
	case name == "" || file == "":
		return errors.New("give both " + initialUserFlag + " and " + initialPasswordFlag + ", or neither")
	case file == "-":
		return errors.New(initialPasswordFlag + " names a file; the daemon does not read standard input")
	}
	if err := auth.CheckUser(name); err != nil {
		return fmt.Errorf("%s: %w", initialUserFlag, err)
	}
	return nil
}

// createInitialUser reads the password only if it is needed, so that the file may be deleted after the first start.
func createInitialUser(ctx context.Context, conf *config.Resolved, server *broker.Server) error {
	name := conf.Get(initialUserSetting)
	if name == "" {
		return nil
	}

	return server.CreateInitialUser(ctx, name, func() (string, error) {
		var warning strings.Builder
		password, err := readPassword(streams{err: &warning}, conf.Get(initialPasswordSetting), name)
		if err != nil {
			return "", fmt.Errorf("%s: %w", initialPasswordFlag, err)
		}
		if text, ok := strings.CutPrefix(warning.String(), "sekali: warning: "); ok {
			conf.Log.Warn(strings.TrimSpace(text), "user", name)
		}
		return password, nil
	})
}
