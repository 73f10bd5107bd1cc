package broker

import (
	"errors"
	"reflect"

	"sekali/internal/broker"
	"sekali/internal/broker/settings"
)

// The public types are declared in this package, not aliased, so that they keep their identity and their documentation.
// This file converts between them and those of the implementation.

func (c *Config) internal() broker.Config {
	// The exchange empties the side that it takes from, so it works on a copy of c.
	public, in := *c, c.rest
	public.exchange(&in)
	return in
}

func publicConfig(in broker.Config) (c Config) {
	c.exchange(&in)
	c.rest = in
	return c
}

// exchange swaps all exported fields, so one list serves both directions.
func (c *Config) exchange(in *broker.Config) {
	swapListeners(&c.Listeners, &in.Listeners)
	swapListeners(&c.HTTP.Listeners, &in.HTTP.Listeners)
	swap(&c.Security, (*Security)(&in.Security))
	swap(&c.Version, &in.Version)
	swap(&c.Admin, &in.Admin)
	swap(&c.Socket, &in.Socket)
	swap(&c.Limits, &in.Limits)
	swap(&c.InFlightBytesMax, &in.InFlightBytesMax)
	swap(&c.ConnsMax, &in.ConnsMax)
	swap(&c.PipelineMax, &in.PipelineMax)
	swap(&c.ConnsMaxPerIP, &in.ConnsMaxPerIP)
	swap(&c.ConnsMaxPerIPOf, &in.ConnsMaxPerIPOf)
	swap(&c.IdleMax, &in.IdleMax)
	swap(&c.WriteTimeout, &in.WriteTimeout)
	swap(&c.FetchWaitMaxMs, &in.FetchWaitMaxMs)
	swap(&c.FetchBytesMax, &in.FetchBytesMax)
	swap(&c.AutoCreate, &in.AutoCreate)
	swap(&c.KeepTopics, &in.KeepTopics)
	swap(&c.NumPartitions, &in.NumPartitions)
	swap(&c.NodeID, &in.NodeID)
	swap(&c.PIDBlock, &in.PIDBlock)
	swap(&c.Txns, &in.Txns)
	swap(&c.Groups, &in.Groups)
	swap(&c.TxnPartitions, &in.TxnPartitions)
	swap(&c.TxnSegmentBytes, &in.TxnSegmentBytes)
	swap(&c.OffsetsPartitions, &in.OffsetsPartitions)
	swap(&c.OffsetsSegmentBytes, &in.OffsetsSegmentBytes)
	swap(&c.VerifyOff, &in.VerifyOff)
	swap(&c.WatermarksMax, &in.WatermarksMax)
	swap(&c.Store, &in.Store)
	swap(&c.Clock, &in.Clock)
	swap(&c.Log, &in.Log)
	swap(&c.LogLevel, &in.LogLevel)
	swap(&c.Cluster, &in.Cluster)
	swap(&c.HTTP.Hosts, &in.HTTP.Hosts)
	swap(&c.HTTP.RequestBytesMax, &in.HTTP.RequestBytesMax)
	swap(&c.HTTP.ReadBytesMax, &in.HTTP.ReadBytesMax)
	swap(&c.HTTP.RecordsMax, &in.HTTP.RecordsMax)
	swap(&c.HTTP.PartitionsMax, &in.HTTP.PartitionsMax)
	swap(&c.HTTP.StreamsMax, &in.HTTP.StreamsMax)
	swap(&c.HTTP.WaitMax, &in.HTTP.WaitMax)
	swap(&c.HTTP.Timeout, &in.HTTP.Timeout)
	swap(&c.HTTP.IdempotencyMs, &in.HTTP.IdempotencyMs)
}

func swap[T any](a, b *T) { *a, *b = *b, *a }

func swapListeners(public *[]Listener, in *[]broker.Listener) {
	*public, *in = listenersAs[Listener](*in), listenersAs[broker.Listener](*public)
}

func listenersAs[To, From Listener | broker.Listener](from []From) []To {
	if from == nil {
		return nil
	}
	to := make([]To, len(from))
	for i, l := range from {
		to[i] = To(l)
	}
	return to
}

// keepIfEqual undoes a conversion that changed nothing: the caller may hold pointers into the old slice.
func keepIfEqual(converted *[]Listener, old []Listener) {
	if reflect.DeepEqual(*converted, old) {
		*converted = old
	}
}

// publicError makes an error about a setting match *SettingError.
func publicError(err error) error {
	e, ok := errors.AsType[*settings.SettingError](err)
	switch {
	case !ok:
		return err
	case err.Error() == e.Error(): // nothing was added to it
		return (*SettingError)(e)
	default:
		return causedBySetting{err, (*SettingError)(e)}
	}
}

type causedBySetting struct {
	error
	setting *SettingError
}

func (e causedBySetting) Unwrap() []error { return []error{e.error, e.setting} }
