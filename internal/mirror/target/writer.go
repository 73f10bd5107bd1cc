package target

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/front/fronttag"
)

// Writer changes the target as one generation of a mirror. Its appends get ErrFenced once their topic has another
// owner, and its other calls also once the journal has a newer one.
type Writer struct {
	// Takeover gives its appends the space that a full disk has in reserve. Set it before the first call.
	Takeover bool

	c     *Client
	owner string
}

// As returns the writer of a generation.
func (c *Client) As(o Owner) *Writer { return &Writer{c: c, owner: o.String()} }

// Request sends a change of topics, settings or ACLs in the name of the generation, and a read as it is.
func (w *Writer) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	if fronttag.OwnerTags(req) == nil {
		return w.c.kafka.Request(ctx, req)
	}

	to, err := w.controller(ctx)
	if err != nil {
		return nil, err
	}
	return w.send(ctx, to, req)
}

// controller chooses a node, since the Kafka client drops the tags of a request that it divides among nodes.
func (w *Writer) controller(ctx context.Context) (kmsg.Requestor, error) {
	meta, err := w.c.metadata(ctx, []kmsg.MetadataRequestTopic{})
	if err != nil {
		return nil, err
	}
	if meta.ControllerID < 0 {
		return nil, kerr.NotController
	}
	return w.c.kafka.Broker(int(meta.ControllerID)), nil
}

func (w *Writer) send(ctx context.Context, to kmsg.Requestor, req kmsg.Request) (kmsg.Response, error) {
	fronttag.AttachOwner(fronttag.OwnerTags(req), w.owner)
	resp, err := to.Request(ctx, req)
	if err != nil {
		return nil, err
	}

	a, _ := fronttag.AdmissionOf(fronttag.OwnerTags(resp))
	return resp, errorOf(a.Code, &a.Message)
}
