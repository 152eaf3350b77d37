package naru

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"naru.dev/naru/narupb"
)

// The time is below the 30 seconds after which Kubernetes kills a terminating pod by default.
const drainTimeout = 20 * time.Second

// Reject marks the error of a [Client.Work] handler as permanent: the record goes to the group's
// dead-letter topic without further attempts. Reject(nil) is nil.
func Reject(err error) error {
	if err == nil {
		return nil
	}
	return rejection{err}
}

type rejection struct{ error }

func (r rejection) Unwrap() error { return r.error }

// Work processes topics as a queue, in a share group (KIP-932). If handle returns nil, the record
// is accepted. After an error, the record is delivered again, up to the group's limit, unless the
// error comes from [Reject]. Delivery is at least once, in any order.
//
// When ctx ends, Work takes no more records, waits for the running handlers and returns nil. The
// context of these handlers ends 20 seconds later than ctx. A broker failure ends it at once,
// because their records will be delivered again.
func (c *Client) Work(
	ctx context.Context, group string, topics []string, handle Handler, opts ...WorkOption,
) error {
	start := &narupb.ReceiveStart{
		Group: group, Topics: topics, CreditRecords: 1, MemberId: rand.Text(),
	}
	for _, opt := range opts {
		opt.work(start)
	}
	if n := start.CreditRecords; n < 1 || n > 1000 {
		return fmt.Errorf("naru: concurrency must be between 1 and 1000, got %d", n)
	}
	err := c.read(ctx, "work in "+group, func(ctx context.Context, a *attempt) error {
		return work(ctx, a, start, handle)
	})
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// work serves one stream. The broker's credit limits the number of handlers.
func work(ctx context.Context, a *attempt, start *narupb.ReceiveStart, handle Handler) error {
	stream, err := narupb.NewQueueServiceClient(a.conn).Receive(a.ctx)
	if err != nil {
		return err
	}
	a.detach()
	stream.Send(&narupb.ReceiveRequest{Frame: &narupb.ReceiveRequest_Start{Start: start}})
	frames := receiveAll(a, stream.Recv)

	// Without the wait, the handlers of two streams together could exceed the concurrency.
	var handlers sync.WaitGroup
	defer handlers.Wait()
	handlerCtx, interrupt := context.WithCancel(a.ctx)
	defer interrupt()
	acks := make(chan *narupb.ReceiveRequest, start.CreditRecords)
	stopping := ctx.Done()
	var overdue <-chan time.Time
	for running, drained := 0, false; running > 0 || !drained; {
		select {
		case frame, ok := <-frames:
			if !ok {
				return context.Cause(a.ctx)
			}
			a.logUnconfirmed(frame)
			drained = drained || frame.GetDrained() != nil
			if ctx.Err() != nil {
				continue // After a drain, the broker releases records without counting an attempt.
			}
			for _, delivery := range frame.GetBatch().GetDeliveries() {
				running++
				handlers.Go(func() { acks <- deliver(handlerCtx, delivery, handle) })
			}
		case ack := <-acks:
			running--
			stream.Send(ack)
		case <-time.After(idleInterval):
			stream.Send(&narupb.ReceiveRequest{Frame: &narupb.ReceiveRequest_Idle{}})
		case <-stopping:
			stopping, overdue = nil, time.After(drainTimeout)
			stream.Send(&narupb.ReceiveRequest{Frame: &narupb.ReceiveRequest_Drain{}})
		case <-overdue:
			drained = true
			interrupt()
		}
	}
	leave(a, stream, frames, a.logUnconfirmed)
	return ctx.Err()
}

// deliver runs the handler, and returns the acknowledgement.
func deliver(ctx context.Context, d *narupb.Delivery, handle Handler) *narupb.ReceiveRequest {
	r := fromProto(d.Topic, d.Partition, d.Record)
	r.DeliveryCount = int(d.DeliveryCount)
	ack := &narupb.Acknowledge{
		Type: narupb.AcknowledgeType_ACKNOWLEDGE_TYPE_ACCEPT, DeliveryIds: []int64{d.Id},
	}
	if err := handle(ctx, r); err != nil {
		ack.Type = narupb.AcknowledgeType_ACKNOWLEDGE_TYPE_RELEASE
		if _, ok := errors.AsType[rejection](err); ok {
			ack.Type = narupb.AcknowledgeType_ACKNOWLEDGE_TYPE_REJECT
		}
		// The text may quote a large or binary record, which would break the stream.
		ack.Error = strings.ToValidUTF8(fmt.Sprintf("%.1024s", err.Error()), "\uFFFD")
	}
	return &narupb.ReceiveRequest{Frame: &narupb.ReceiveRequest_Acknowledge{Acknowledge: ack}}
}

func (c *call) logUnconfirmed(frame *narupb.ReceiveResponse) {
	if failures := frame.GetAcknowledged().GetFailures(); len(failures) > 0 {
		c.client.logger.Warn("naru: acknowledgements failed, so records may be delivered again",
			"call", c.name, "records", len(failures), "error", failures[0].Message)
	}
}
