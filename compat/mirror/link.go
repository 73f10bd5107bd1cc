package main

import (
	"io"
	"net"
	"time"
)

// openLink forwards connections from one address to another, and delays their requests.
func openLink(from, to string, delay time.Duration) (closeLink func(), _ error) {
	ln, err := net.Listen("tcp", from)
	if err != nil {
		return nil, err
	}
	go func() {
		for {
			client, err := ln.Accept()
			if err != nil {
				return
			}
			go forward(client, to, delay)
		}
	}()
	return func() { _ = ln.Close() }, nil
}

// forward passes any failure on by closing the other connection.
func forward(client net.Conn, to string, delay time.Duration) {
	defer func() { _ = client.Close() }()
	broker, err := net.Dial("tcp", to)
	if err != nil {
		return
	}
	go func() {
		_, _ = io.Copy(lateWriter{broker, delay}, client)
		_ = broker.Close()
	}()
	_, _ = io.Copy(client, broker)
}

type lateWriter struct {
	to    io.Writer
	delay time.Duration
}

func (w lateWriter) Write(b []byte) (int, error) {
	time.Sleep(w.delay)
	return w.to.Write(b)
}
