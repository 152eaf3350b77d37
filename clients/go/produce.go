package naru

import (
	"context"
	"errors"
	"fmt"
	"unicode/utf8"
)

// ErrOutcomeUnknown is wrapped by the error of a record that may have been written, or may still
// be. After any other error, the record is not in the topic.
var ErrOutcomeUnknown = errors.New("the record may have been written")

// A PartitionError is a broker's reason for failing a record.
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
	type outcome struct {
		Metadata
		err error
	}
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
// Each partition is written in the order of the calls. While a topic gains partitions, that holds
// only for records with the same key. If the broker rejects a record, the others are still written.
// If the retries run out, all of the topic's buffered records fail.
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
	var to route
	for _, opt := range opts {
		to = opt.route()
	}
	for ctx.Err() == nil {
		full, err := c.enqueue(&r, to, done)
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
	var last []<-chan struct{}
	buf.mu.Lock()
	for _, queue := range buf.queues {
		last = append(last, queue.done)
	}
	buf.mu.Unlock()
	for _, done := range last {
		select {
		case <-done:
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
