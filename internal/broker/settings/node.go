package settings

import (
	"errors"
	"math"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// rackBytesMax keeps the rack well inside what a string of the protocol can hold.
const rackBytesMax = 1024

// nodeSettings are the rows of serverSettings about the identity of the node.
func nodeSettings() []Setting {
	return append(memberSettings(), []Setting{
		integer("node.id", "The id of this node. Not set: the id in the data directory, or 1 for a new one.",
			0, math.MaxInt32, func(c *Config) *int32 { return &c.NodeID }),
		{Name: "broker.id", Type: kmsg.ConfigTypeInt, Doc: "The older name of node.id; -1: not set.",
			get: func(c *Config) string {
				if c.brokerID == nil {
					return "-1"
				}
				return strconv.Itoa(int(*c.brokerID))
			},
			set: func(c *Config, v string) error {
				n, err := ParseBetween(v, -1, math.MaxInt32)
				if err != nil {
					return err
				}

				c.brokerID = nil
				if n >= 0 {
					c.brokerID = new(int32(n))
				}
				return nil
			}},
		{Name: "broker.rack", Type: kmsg.ConfigTypeString,
			Doc: "The rack that clients see in the metadata. A cluster puts the replicas of a partition in different racks.",
			get: func(c *Config) string { return c.rack },
			set: func(c *Config, v string) error {
				if len(v) > rackBytesMax {
					return errors.New("longer than " + strconv.Itoa(rackBytesMax) + " bytes")
				}
				c.rack = strings.TrimSpace(v)
				return nil
			}},
	}...)
}

// NewNodeID returns the id that a new data directory gets: node.id, else broker.id, else 1. A NodeID of 0 counts only
// if Set gave it.
func (c *Config) NewNodeID() int32 {
	switch {
	case c.NodeID != 0 || c.IsGiven("node.id"):
		return c.NodeID
	case c.brokerID != nil:
		return *c.brokerID
	}
	return 1
}

// Rack returns broker.rack as responses carry it: nil if there is none.
func (c *Config) Rack() *string {
	if c.rack == "" {
		return nil
	}
	return &c.rack
}
