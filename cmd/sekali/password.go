package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"sekali/internal/base/textfile"
	"sekali/internal/cli/lines"

	"golang.org/x/term"
)

// passwordMax bounds a password, in bytes.
const passwordMax = 4096

// readPassword takes the first line of the file or of standard input, or prompts if that is a terminal. A password is
// never a word of the command line, which others can see.
func readPassword(s streams, file, user string) (password string, err error) {
	in := s.in
	if file != "" && file != "-" {
		f, err := os.Open(file)
		if err != nil {
			return "", fmt.Errorf("password: %w", err)
		}
		defer func() { _ = f.Close() }()
		in = f
	}

	if f, ok := in.(*os.File); ok && term.IsTerminal(int(f.Fd())) {
		password, err = promptPassword(int(f.Fd()), s.err, user)
	} else {
		password, err = firstLine(in)
	}

	if err != nil {
		return "", err
	}
	if err := textfile.Check(password); err != nil {
		return "", fmt.Errorf("password: %w", err)
	}

	if strings.TrimSpace(password) != password {
		fmt.Fprintln(s.err, "sekali: warning: the password begins or ends with white space, which is part of it")
	}
	return password, nil
}

func firstLine(in io.Reader) (string, error) {
	line, err := lines.NewReader(in, lines.Text, passwordMax, nil).Next()
	if err != nil && !errors.Is(err, io.EOF) {
		return "", fmt.Errorf("password: %w", err)
	}
	if len(line) == 0 {
		return "", errors.New("no password: give it as the first line of standard input or of --password-file")
	}
	return string(line), nil
}

// promptPassword asks twice, without echo. A signal leaves the terminal as it was.
func promptPassword(fd int, prompts io.Writer, user string) (string, error) {
	state, err := term.GetState(fd)
	if err != nil {
		return "", fmt.Errorf("password: %w", err)
	}

	ctx, stop := interruptible()
	defer stop()
	var typed [2]string
	for i, prompt := range []string{"New password for " + cell(user) + ": ", "Repeat the password: "} {
		fmt.Fprint(prompts, prompt)
		var line []byte
		read := make(chan error, 1)
		go func() {
			var err error
			line, err = term.ReadPassword(fd)
			read <- err
		}()

		select {
		case err = <-read:
		case <-ctx.Done():
			err = errors.Join(errors.New("interrupted"), term.Restore(fd, state))
		}
		fmt.Fprintln(prompts)
		if err != nil && !errors.Is(err, io.EOF) {
			return "", fmt.Errorf("password: %w", err)
		}
		typed[i] = string(line)
		if typed[i] == "" {
			return "", errors.New("no password was typed; nothing was changed")
		}
	}

	if typed[0] != typed[1] {
		return "", errors.New("the two passwords differ; nothing was changed")
	}
	return typed[0], nil
}
