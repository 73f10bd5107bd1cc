package telemetry

import (
	"bytes"
	"math"
	"slices"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
)

func nest(num protowire.Number, parts ...[]byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(nil, num, protowire.BytesType), slices.Concat(parts...))
}

func point(num protowire.Number, bits uint64) []byte {
	return nest(fieldDataPoints, protowire.AppendFixed64(protowire.AppendTag(nil, num, protowire.Fixed64Type), bits))
}

func metric(name string, data []byte) []byte {
	return nest(fieldResourceMetrics, nest(1), nest(fieldScopeMetrics,
		nest(fieldMetrics, data, nest(fieldName, []byte(recordPrefix+name)))))
}

func gauge(name string, n float64) []byte {
	return metric(name, nest(fieldGauge, point(fieldAsDouble, math.Float64bits(n))))
}

func TestParse(t *testing.T) {
	got, err := parse(slices.Concat(
		gauge("retry.rate", 1.5), gauge("error.rate", 0), gauge("queue.time.avg", 7),
		metric("retry.total", nest(fieldSum, point(fieldAsInt, 42))),
		gauge("send.rate", math.NaN()), gauge("send.total", math.Inf(1)), gauge("error.total", -1)))
	want := Metrics{RetryRate: Value{1.5, true}, ErrorRate: Value{0, true}, RetryTotal: Value{42, true}}
	if err != nil || got != want {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
}

func TestParseRejects(t *testing.T) {
	good := gauge("retry.rate", 1)
	for name, b := range map[string][]byte{
		"cut":                 good[:len(good)-1],
		"garbage behind":      append(slices.Clone(good), 0xff),
		"nested groups":       bytes.Repeat(protowire.AppendTag(nil, 9, protowire.StartGroupType), PushBytesMax),
		"a number as message": {fieldResourceMetrics << 3, 1},
		"a huge length":       protowire.AppendVarint([]byte{fieldResourceMetrics<<3 | 2}, math.MaxUint64),
	} {
		if got, err := parse(b); err == nil || got != (Metrics{}) {
			t.Errorf("%s: %+v, %v", name, got, err)
		}
	}
}

func FuzzOTLP(f *testing.F) {
	f.Add(slices.Concat(gauge("retry.rate", 1.5), gauge("error.rate", math.NaN())))
	f.Add(metric("send.total", nest(fieldSum, point(fieldAsInt, 1<<63))))
	f.Fuzz(func(t *testing.T, b []byte) {
		m, err := parse(b)
		if err != nil && m != (Metrics{}) {
			t.Errorf("%+v beside %v", m, err)
		}
		for _, v := range []Value{m.RetryRate, m.ErrorRate, m.SendRate, m.RetryTotal, m.ErrorTotal, m.SendTotal} {
			if math.IsNaN(v.N) || v.N < 0 || v.N > valueMax || v.N != 0 && !v.Reported {
				t.Errorf("value %+v", v)
			}
		}
		if twice, again := parse(slices.Concat(b, b)); err == nil && (again != nil || twice != m) {
			t.Errorf("a message merged with itself gives %+v, %v; want %+v", twice, again, m)
		}
	})
}
