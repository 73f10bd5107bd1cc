package main

import (
	"bytes"
	"encoding/binary"
	"io"
	"net"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A carrier copies the requests of a connection until it fails.
type carrier func(broker io.Writer, client io.Reader)

// openLink forwards connections from one address to another.
func openLink(from, to string, carry carrier) (closeLink func(), _ error) {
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
			go forward(client, to, carry)
		}
	}()
	return func() { _ = ln.Close() }, nil
}

// forward passes any failure on by closing the other connection.
func forward(client net.Conn, to string, carry carrier) {
	defer func() { _ = client.Close() }()
	broker, err := net.Dial("tcp", to)
	if err != nil {
		return
	}
	go func() {
		carry(broker, client)
		_ = broker.Close()
	}()
	_, _ = io.Copy(client, broker)
}

// lateMarkers delays the WriteTxnMarkers requests whose client id has a prefix, and counts them.
func lateMarkers(prefix string, delay time.Duration, count *atomic.Int64) carrier {
	const keyAt, clientIDAt = 4, 14
	return func(broker io.Writer, client io.Reader) {
		for {
			var frame bytes.Buffer
			_, err := io.CopyN(&frame, client, keyAt)
			if err == nil {
				_, err = io.CopyN(&frame, client, int64(binary.BigEndian.Uint32(frame.Bytes())))
			}
			b := frame.Bytes()
			if err != nil || len(b) < clientIDAt {
				return
			}
			key := kmsg.Key(binary.BigEndian.Uint16(b[keyAt:]))
			if key == kmsg.WriteTxnMarkers && bytes.HasPrefix(b[clientIDAt:], []byte(prefix)) {
				count.Add(1)
				time.Sleep(delay)
			}
			if _, err := broker.Write(b); err != nil {
				return
			}
		}
	}
}

// lateRequests delays all requests.
func lateRequests(delay time.Duration) carrier {
	return func(broker io.Writer, client io.Reader) { _, _ = io.Copy(lateWriter{broker, delay}, client) }
}

type lateWriter struct {
	to    io.Writer
	delay time.Duration
}

func (w lateWriter) Write(b []byte) (int, error) {
	time.Sleep(w.delay)
	return w.to.Write(b)
}
