package telemetry

import (
	"errors"
	"math"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
)

// Field numbers of OTLP's metrics.proto.
const (
	fieldResourceMetrics = 1 // of MetricsData
	fieldScopeMetrics    = 2 // of ResourceMetrics
	fieldMetrics         = 2 // of ScopeMetrics
	fieldName            = 1 // of Metric
	fieldGauge           = 5
	fieldSum             = 7
	fieldDataPoints      = 1 // of Gauge and Sum
	fieldAsDouble        = 4 // of NumberDataPoint
	fieldAsInt           = 6
)

// valueMax is the largest value that is kept, so that sums over all clients stay finite.
const valueMax = 1e18

var errMalformed = errors.New("telemetry: not an OTLP MetricsData message")

// Value is a figure that a client may or may not have reported.
type Value struct {
	N        float64
	Reported bool
}

func (v *Value) add(o Value) { v.N, v.Reported = v.N+o.N, v.Reported || o.Reported }

// Metrics are the subscribed metrics of a producer. Rates are records a second, totals count from the client's start.
type Metrics struct {
	RetryRate, ErrorRate, SendRate    Value
	RetryTotal, ErrorTotal, SendTotal Value
}

func (m *Metrics) add(o *Metrics) {
	m.RetryRate.add(o.RetryRate)
	m.ErrorRate.add(o.ErrorRate)
	m.SendRate.add(o.SendRate)
	m.RetryTotal.add(o.RetryTotal)
	m.ErrorTotal.add(o.ErrorTotal)
	m.SendTotal.add(o.SendTotal)
}

// named returns the field for a metric's name, nil if it is not subscribed.
func (m *Metrics) named(name string) *Value {
	rest, ok := strings.CutPrefix(name, recordPrefix)
	if !ok {
		return nil
	}
	switch rest {
	case "retry.rate":
		return &m.RetryRate
	case "error.rate":
		return &m.ErrorRate
	case "send.rate":
		return &m.SendRate
	case "retry.total":
		return &m.RetryTotal
	case "error.total":
		return &m.ErrorTotal
	case "send.total":
		return &m.SendTotal
	}
	return nil
}

// parse reads a MetricsData message to a fixed depth. It skips other metrics, and values that are negative, not
// finite or above valueMax.
func parse(b []byte) (Metrics, error) {
	var m Metrics
	err := each(b, fieldResourceMetrics, func(resource []byte) error {
		return each(resource, fieldScopeMetrics, func(scope []byte) error {
			return each(scope, fieldMetrics, m.readMetric)
		})
	})
	if err != nil {
		return Metrics{}, err
	}
	return m, nil
}

func (m *Metrics) readMetric(metric []byte) error {
	var into *Value
	err := each(metric, fieldName, func(name []byte) error {
		into = m.named(string(name))
		return nil
	})
	if err != nil || into == nil {
		return err
	}

	points := func(data []byte) error { return each(data, fieldDataPoints, into.readPoint) }
	return errors.Join(each(metric, fieldGauge, points), each(metric, fieldSum, points))
}

func (v *Value) readPoint(point []byte) error {
	return fields(point, func(num protowire.Number, typ protowire.Type, raw []byte) error {
		isValue := num == fieldAsDouble || num == fieldAsInt
		if typ != protowire.Fixed64Type || !isValue {
			return nil
		}

		bits, _ := protowire.ConsumeFixed64(raw)
		n := math.Float64frombits(bits)
		if num == fieldAsInt {
			n = float64(int64(bits))
		}
		if n >= 0 && n <= valueMax {
			*v = Value{N: math.Abs(n), Reported: true} // Abs: -0
		}
		return nil
	})
}

// each calls fn with the content of every length-delimited field of one number.
func each(message []byte, want protowire.Number, fn func([]byte) error) error {
	return fields(message, func(num protowire.Number, typ protowire.Type, raw []byte) error {
		if num != want {
			return nil
		}
		if typ != protowire.BytesType {
			return errMalformed
		}
		content, _ := protowire.ConsumeBytes(raw)
		return fn(content)
	})
}

// fields calls fn for every field of a message. Groups are rejected: OTLP has none, and skipping one recurses.
func fields(message []byte, fn func(protowire.Number, protowire.Type, []byte) error) error {
	for len(message) > 0 {
		num, typ, n := protowire.ConsumeTag(message)
		if n < 0 || typ == protowire.StartGroupType {
			return errMalformed
		}
		size := protowire.ConsumeFieldValue(num, typ, message[n:])
		if size < 0 {
			return errMalformed
		}

		if err := fn(num, typ, message[n:n+size]); err != nil {
			return err
		}
		message = message[n+size:]
	}
	return nil
}
