package broker

import (
	"strings"
	"testing"
)

const acceptEvents = "Accept: text/event-stream"

// The client takes an id only from an event with data, and loses the connection before its first record.
func TestHTTPEventsResumeBeforeTheFirstRecord(t *testing.T) {
	const path = "/v1/topics/t/events"
	n, w := startWeb(t, "sekali.http.streams.max=1")
	n.topic("t", 1, nil)
	next, stop := w.eventStream(path, acceptEvents)
	w.want(200, "", produceT, `{"records": [{"value": "first"}]}`)
	id, data := next()
	if data != "{}" {
		t.Fatalf("no event carries the id before %s", data)
	}
	resume := "Last-Event-ID: " + id

	w.want(429, "too-many-streams", "GET "+path, "", acceptEvents)
	w.want(429, "too-many-streams", "GET "+path, "", resume)
	rejected, _ := w.eventStream(path, acceptEvents, resume)
	if kept, data := rejected(); kept != id || !strings.Contains(data, "too-many-streams") {
		t.Errorf("a reconnect during a passing fault: id %s, %s", kept, data)
	}

	stop()
	n.awaitStreams(0)
	w.want(404, "not-found", "GET /v1/topics/none/events", "", acceptEvents, resume)
	next, _ = w.eventStream(path, acceptEvents, resume)
	if _, data := next(); !strings.Contains(data, "first") {
		t.Errorf("after the reconnect: %s", data)
	}
}

func TestHTTPEventsFollowAddedPartitionsFromTheirStart(t *testing.T) {
	const path = "/v1/topics/t/events"
	n, w := startWeb(t)
	n.topic("t", 1, nil)
	next, _ := w.eventStream(path, acceptEvents)
	id, _ := next()

	n.growTopic("t", 3)
	w.want(200, "", produceT, `{"records": [{"partition": 2, "value": "added"}]}`)
	resumed, _ := w.eventStream(path, acceptEvents, "Last-Event-ID: "+id)
	if last, data := resumed(); !strings.HasSuffix(last, ".0:0.1:0.2:1") || !strings.Contains(data, "added") {
		t.Errorf("the whole topic: id %s, %s", last, data)
	}

	chosen, _ := w.eventStream(path+"?partitions=0", acceptEvents, "Last-Event-ID: "+id)
	w.want(200, "", produceT, `{"records": [{"partition": 0, "value": "first"}]}`)
	if last, data := chosen(); !strings.HasSuffix(last, ".0:1") || !strings.Contains(data, "first") {
		t.Errorf("one chosen partition: id %s, %s", last, data)
	}
}
