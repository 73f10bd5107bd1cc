package main

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"strings"
	"syscall"

	"sekali/internal/vfs"
)

const kafkaPort = "broker: listener "

// portFlags tell how to change a port, by the words with which a failed start names it. --listen and --http replace
// all of their listeners by a plain one, so a user who has set up TLS must change the setting instead.
var portFlags = map[string]string{
	"admin port: ":            "--admin HOST:PORT, or do without it with --admin none",
	kafkaPort:                 "--listen HOST:PORT, or in the setting listeners if you use that",
	"sekali.http.listeners: ": "--http HOST:PORT, or in the setting sekali.http.listeners if you use that",
}

// listenerFlags are the flags that override the settings of listeners.
var listenerFlags = map[string]string{"listeners": "--listen", "sekali.http.listeners": "--http"}

// withStartAdvice adds what to type to the error of a start that could not have its directory or one of its ports.
func withStartAdvice(err error) error {
	if errors.Is(err, vfs.ErrLocked) {
		return fmt.Errorf("%w\nUse the node that runs there, or stop that process first. "+
			"For a separate node, which starts empty, give another --data DIR", err)
	}

	unusable := errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.ENOTDIR) || errors.Is(err, syscall.EROFS)
	if unusable && strings.Contains(err.Error(), "data directory") {
		return fmt.Errorf("%w\nCheck that --data (log.dir) names a directory which this user can write", err)
	}

	for setting, flag := range listenerFlags {
		if err != nil && strings.Contains(err.Error(), "Name its protocol in "+setting) {
			return fmt.Errorf("%w\nIf the address comes from %s, write the protocol there, since that flag overrides the "+
				"setting", err, flag)
		}
	}

	if op, is := errors.AsType[*net.OpError](err); !is || op.Op != "listen" {
		return err
	}
	for port, flag := range portFlags {
		if strings.Contains(err.Error(), port) {
			return fmt.Errorf("%w\n%sChoose another address with %s", err, whyNoPort(err), flag)
		}
	}
	return err
}

// whyNoPort is a line with the likely cause of a failure to listen, or empty.
func whyNoPort(err error) string {
	switch {
	case errors.Is(err, syscall.EADDRINUSE):
		return "Is a node running already? Then use it. A second one needs ports of its own\n"
	case errors.Is(err, syscall.EADDRNOTAVAIL) && !strings.Contains(err.Error(), kafkaPort):
		return "This machine does not have that address\n"
	case errors.Is(err, syscall.EADDRNOTAVAIL):
		return "This machine does not have that address; one that only clients see, as behind NAT, goes in --advertise\n"
	case errors.Is(err, syscall.EACCES):
		return "A port below 1024 needs privileges\n"
	}
	return ""
}
