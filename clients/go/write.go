package naru

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"naru.dev/naru/narupb"
)

const (
	requestTimeout = 5 * time.Second
	// Brokers remember an idempotency key for two minutes. A later retry could write duplicates.
	deliveryTimeout = 100 * time.Second
)

var contentErrors = []string{
	"INVALID_RECORD", "INVALID_TIMESTAMP", "MESSAGE_TOO_LARGE", "RECORD_LIST_TOO_LARGE",
}

// An entry is a record, and what the attempts so far have made of it.
type entry struct {
	record *narupb.Record
	done   func(Metadata, error)

	Metadata
	written bool
	err     error // final
	unknown bool  // an attempt that was not acknowledged may have stored the record
}

func (e *entry) final() bool { return e.written || e.err != nil }

// A request is the entries that are sent together.
type request struct {
	topic       string
	partition   *int32
	entries     []*entry
	key         string
	deadline    time.Time // until which the key is safe to use
	replacement bool
}

func (r *request) renewKey() {
	r.key, r.deadline = rand.Text(), time.Now().Add(deliveryTimeout)
}

// A rejectedBatch is the entries that a partition has rejected, and the parts to send instead.
type rejectedBatch struct {
	partition int32
	entries   []*entry
	parts     [][]*entry
}

// write makes all entries final, unless the retries run out or the topic is missing.
//
// A broker stores all the records that a request has for one partition, or none. If it rejects them
// for their content, they are sent again without the records that it has named, or else in halves.
func (c *Client) write(r request) error {
	r.renewKey()
	rejections, err := c.send(r)
	for _, rejected := range rejections {
		if err := c.resend(r, rejected); err != nil {
			return err
		}
	}
	return err
}

// resend writes the valid records of one partition of r, in order.
//
// A rejection does not prove that an earlier attempt, whose response was lost, has stored nothing:
// the topic's limits may have changed in between. The remaining records then keep the idempotency
// key of that attempt. A partition stores one batch per key, so at most one of the two is written.
func (c *Client) resend(r request, rejected rejectedBatch) error {
	r.partition = &rejected.partition
	for parts := rejected.parts; len(parts) > 0; {
		r.entries, parts = parts[0], parts[1:]
		r.replacement = slices.ContainsFunc(rejected.entries, func(e *entry) bool { return e.unknown })
		if !r.replacement {
			r.renewKey()
		}
		rejections, err := c.send(r)
		if err != nil {
			return err
		}
		for _, again := range rejections {
			parts = slices.Concat(again.parts, parts)
		}
		if r.entries[0].written {
			for _, e := range rejected.entries {
				e.unknown = false
			}
		}
	}
	return nil
}

// send retries a request until each partition has stored its records, or has rejected them for good.
func (c *Client) send(r request) (rejections []rejectedBatch, err error) {
	ctx, cancel := context.WithDeadline(context.Background(), r.deadline)
	defer cancel()
	name := "produce to " + r.topic
	last := errSilent
	err = c.retry(ctx, name, requestTimeout, func(a *attempt) error {
		response, err := r.sendOnce(a)
		if err == nil {
			rejections, err = r.apply(response)
		}
		if a.ctx.Err() == nil {
			last = err
		}
		return err
	})
	if err == context.DeadlineExceeded {
		return nil, fmt.Errorf("naru: %s: gave up after %v: %w", name, deliveryTimeout, last)
	}
	if err == nil || retriable(err) || status.Code(err) == codes.NotFound {
		return rejections, err
	}
	fail(r.entries, err)
	return nil, nil
}

// sendOnce makes one attempt. Unlike the unary Produce, ProduceStream reports the offsets of a
// request that has succeeded in part.
func (r *request) sendOnce(a *attempt) (*narupb.ProduceResponse, error) {
	stream, err := narupb.NewProducerServiceClient(a.conn).ProduceStream(a.ctx)
	if err != nil {
		return nil, err
	}
	message := &narupb.ProduceRequest{
		Topic: r.topic, Partition: r.partition, IdempotencyKey: r.key, IsReplacement: r.replacement,
	}
	for _, e := range r.entries {
		message.Records = append(message.Records, e.record)
	}
	stream.Send(message)
	stream.CloseSend()
	response, err := receive(a, stream.Recv)
	if n := len(response.GetRecords()); err == nil && n != len(r.entries) {
		err = status.Errorf(codes.Internal, "response must have %d records, got %d", len(r.entries), n)
	}
	if err != nil {
		if retriable(err) {
			for _, e := range r.entries {
				e.unknown = true
			}
		}
		return nil, err
	}
	// Wait for the status. Leaving earlier resets the stream, and servers limit the rate of resets.
	receive(a, stream.Recv)
	return response, nil
}

// apply updates the entries. It returns an error if the request must be retried.
func (r *request) apply(response *narupb.ProduceResponse) (rejections []rejectedBatch, err error) {
	failures := map[int32]*narupb.ProduceError{}
	for _, failure := range response.Errors {
		failures[failure.Partition] = failure
	}
	failed := map[int32][]*entry{}
	for i, m := range response.Records {
		e, failure := r.entries[i], failures[m.Partition]
		switch {
		case e.written:
		case m.Offset >= 0:
			e.Metadata, e.written = Metadata{m.Partition, m.Offset}, true
		default:
			failed[m.Partition] = append(failed[m.Partition], e)
			e.unknown = e.unknown || failure.GetIsOutcomeUnknown()
			if failure.GetIsRetriable() {
				// The error has the code Unknown, which is retriable.
				err = &PartitionError{m.Partition, failure.Reason, failure.Message}
			}
		}
	}
	if err != nil {
		return nil, err
	}
	for partition, entries := range failed {
		parts := r.split(entries, failures[partition])
		rejections = append(rejections, rejectedBatch{partition, entries, parts})
	}
	return rejections, nil
}

// split fails those of a partition's entries that are to blame, and groups the others.
func (r *request) split(entries []*entry, failure *narupb.ProduceError) [][]*entry {
	errorOf := func(message string) error {
		cause := &PartitionError{failure.GetPartition(), failure.GetReason(), message}
		return fmt.Errorf("naru: produce to %s: %w", r.topic, cause)
	}
	for _, invalid := range failure.GetRecordErrors() {
		if i := int(invalid.Index); i >= 0 && i < len(r.entries) {
			fail(r.entries[i:i+1], errorOf(invalid.Message))
		}
	}
	rest := slices.DeleteFunc(slices.Clone(entries), (*entry).final)
	switch n := len(rest); {
	case n > 0 && n < len(entries):
		return [][]*entry{rest}
	case n > 1 && slices.Contains(contentErrors, failure.GetReason()):
		return [][]*entry{rest[:n/2], rest[n/2:]}
	}
	fail(rest, errorOf(failure.GetMessage()))
	return nil
}

// fail gives the error to the entries that are not final.
func fail(entries []*entry, err error) {
	for _, e := range entries {
		if !e.final() {
			e.err = err
		}
	}
}
