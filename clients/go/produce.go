package naru

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"time"
	"unicode/utf8"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"naru.dev/naru/narupb"
)

const (
	requestTimeout = 5 * time.Second
	// Brokers remember an idempotency key for two minutes. A later retry could write duplicates.
	deliveryTimeout = 100 * time.Second
)

// ErrOutcomeUnknown is wrapped by the error of a record that may have been written, or may still
// be. After any other error, the record is not in the topic.
var ErrOutcomeUnknown = errors.New("the record may have been written")

// A PartitionError is a broker's reason for failing the records of one partition.
type PartitionError struct {
	Partition int32
	Reason    string // the name of the Kafka error, such as MESSAGE_TOO_LARGE
	Message   string
}

func (e *PartitionError) Error() string {
	return fmt.Sprintf("partition %d: %s: %s", e.Partition, e.Reason, e.Message)
}

// Produce writes a record, and returns its location once all in-sync replicas have it. Concurrent
// calls are batched. Failures are retried for 100 seconds, without writing duplicates. The end of
// ctx stops the wait, but does not withdraw a buffered record: see [ErrOutcomeUnknown].
func (c *Client) Produce(ctx context.Context, r Record, opts ...ProduceOption) (Metadata, error) {
	done := make(chan outcome, 1)
	report := func(m Metadata, err error) { done <- outcome{Metadata: m, err: err} }
	if err := c.ProduceAsync(ctx, r, report, opts...); err != nil {
		return Metadata{}, err
	}
	select {
	case o := <-done:
		return o.Metadata, o.err
	case <-ctx.Done():
		err := fmt.Errorf("naru: produce to %s: %w (%w)", r.Topic, ctx.Err(), ErrOutcomeUnknown)
		return Metadata{}, err
	}
}

// ProduceAsync is like [Client.Produce], but returns once it has copied the record to the client's
// buffer of 32 MiB. The context only limits the wait for space.
//
// Each partition is written in the order of the calls. When a record fails, so do those that are
// waiting behind it for the same topic, rather than overtake it.
//
// Unless ProduceAsync returns an error, done receives the result. The callbacks of a partition run
// in order and delay the next request, so they must not block or call the client. If done is nil, a
// failure is returned by [Client.Flush] or [Client.Close].
func (c *Client) ProduceAsync(
	ctx context.Context, r Record, done func(Metadata, error), opts ...ProduceOption,
) error {
	if !utf8.ValidString(r.Topic) {
		return fmt.Errorf("naru: topic must be UTF-8, got %q", r.Topic)
	}
	for _, h := range r.Headers {
		if !utf8.ValidString(h.Name) {
			return fmt.Errorf("naru: header name must be UTF-8, got %q", h.Name)
		}
	}
	request := &narupb.ProduceRequest{Topic: r.Topic, Records: []*narupb.Record{r.toProto()}}
	for _, opt := range opts {
		opt.produce(request)
	}
	if done == nil {
		done = c.buffer.keepError
	}
	for ctx.Err() == nil {
		full, err := c.enqueue(request, done)
		if full == nil {
			return err
		}
		select {
		case <-full:
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}

// Flush waits for the results of the records that are buffered now. The error is the first failure
// since the last Flush among the records without a callback.
func (c *Client) Flush(ctx context.Context) error {
	buf := &c.buffer
	var last []*batch
	buf.mu.Lock()
	for _, queue := range buf.queues {
		last = append(last, queue[len(queue)-1])
	}
	buf.mu.Unlock()
	for _, b := range last {
		select {
		case <-b.done:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	buf.mu.Lock()
	defer buf.mu.Unlock()
	err := buf.err
	buf.err = nil
	return err
}

// An outcome is what the attempts so far have made of a record.
type outcome struct {
	Metadata
	err              error
	written, unknown bool
}

// write is like send, but halves the records that are too large for the topic together.
func (c *Client) write(request *narupb.ProduceRequest, outcomes []outcome) error {
	err := c.send(request, outcomes)
	var rest []int
	for i, o := range outcomes {
		cause, ok := errors.AsType[*PartitionError](o.err)
		if ok && cause.Reason == "MESSAGE_TOO_LARGE" && !o.unknown {
			rest = append(rest, i)
		} else if !o.written {
			return err
		}
	}
	if len(rest) < 2 {
		return err
	}
	for half := range slices.Chunk(rest, (len(rest)+1)/2) {
		part := &narupb.ProduceRequest{Topic: request.Topic, Partition: request.Partition}
		for _, i := range half {
			part.Records = append(part.Records, request.Records[i])
		}
		results := make([]outcome, len(half))
		err := c.write(part, results)
		for j, i := range half {
			outcomes[i] = results[j]
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// send retries a request until all outcomes are final, and returns the first failure.
func (c *Client) send(request *narupb.ProduceRequest, outcomes []outcome) (first error) {
	ctx, cancel := context.WithTimeout(context.Background(), deliveryTimeout)
	defer cancel()
	request.IdempotencyKey = rand.Text()
	name := "produce to " + request.Topic
	last := errSilent
	err := c.retry(ctx, name, requestTimeout, func(a *attempt) error {
		err := sendOnce(a, request, outcomes)
		if a.ctx.Err() == nil {
			last = err
		}
		return err
	})
	if err == context.DeadlineExceeded {
		err = fmt.Errorf("naru: %s: gave up after %v: %w", name, deliveryTimeout, last)
	}
	for i := range outcomes {
		o := &outcomes[i]
		switch {
		case o.written:
			continue
		case o.err != nil:
			o.err = fmt.Errorf("naru: %s: %w", name, o.err)
		default:
			o.err = err
		}
		first = cmp.Or(first, o.err)
		if o.unknown {
			o.err = fmt.Errorf("%w (%w)", o.err, ErrOutcomeUnknown)
		}
	}
	return first
}

// sendOnce makes one attempt and updates the outcomes. Unlike the unary Produce, ProduceStream
// reports the offsets of a request that has succeeded in part.
func sendOnce(a *attempt, request *narupb.ProduceRequest, outcomes []outcome) error {
	stream, err := narupb.NewProducerServiceClient(a.conn).ProduceStream(a.ctx)
	if err != nil {
		return err
	}
	stream.Send(request)
	stream.CloseSend()
	response, err := receive(a, stream.Recv)
	if n := len(response.GetRecords()); err == nil && n != len(outcomes) {
		err = status.Errorf(codes.Internal, "response must have %d records, got %d", len(outcomes), n)
	}
	if err != nil {
		if retriable(err) {
			for i := range outcomes {
				outcomes[i].unknown = true
			}
		}
		return err
	}
	// Wait for the status. Leaving earlier resets the stream, and servers limit the rate of resets.
	receive(a, stream.Recv)

	failures := map[int32]*narupb.ProduceError{}
	for _, failure := range response.Errors {
		failures[failure.Partition] = failure
	}
	for i, m := range response.Records {
		o, failure := &outcomes[i], failures[m.Partition]
		switch {
		case o.written:
		case m.Offset >= 0:
			*o = outcome{Metadata: Metadata{m.Partition, m.Offset}, written: true}
		default:
			cause := &PartitionError{m.Partition, failure.GetReason(), failure.GetMessage()}
			o.unknown = o.unknown || failure.GetIsOutcomeUnknown()
			if failure.GetIsRetriable() {
				err = cause // has the code Unknown, which is retriable
			} else {
				o.err = cause
			}
		}
	}
	return err
}
