package naru

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"naru.dev/naru/narupb"
)

// Brokers remember an idempotency key for two minutes. A later retry could write duplicates.
const deliveryTimeout = 100 * time.Second

var contentErrors = []string{
	"INVALID_RECORD", "INVALID_TIMESTAMP", "MESSAGE_TOO_LARGE", "RECORD_LIST_TOO_LARGE",
}

// A batch is records that are sent together.
//
// A broker stores all the records that a request has for one partition, or none. If it rejects them
// for their content, they are sent again in parts: without the records that it has named, or else in
// halves.
type batch struct {
	route
	data    []byte // the encoded records
	entries []entry
	size    int             // in the buffer
	items   int             // the records and their headers
	done    []chan struct{} // one for each merged batch; closed after the callbacks
	// What is left to send, in order: at first the whole batch, and after a rejection its parts.
	requests []*request
}

// An entry is a record, and what the attempts so far have made of it.
type entry struct {
	start, end int32 // in the batch's data
	done       func(Metadata, error)

	Metadata
	err     error // final
	written bool
	unknown bool // an attempt that was not acknowledged may have stored the record
}

func (e *entry) size() int   { return int(e.end - e.start) }
func (e *entry) final() bool { return e.written || e.err != nil }

// A request is the content of a ProduceRequest, which is the same in every attempt.
type request struct {
	route
	batch     *batch
	entries   []*entry
	rejection *rejection // nil for a whole batch

	key           idempotencyKey
	isReplacement bool
	attempts      int       // those that a broker may have started
	sentAt        time.Time // zero unless the request is in flight
	bytesInFlight int       // once it was sent
}

type idempotencyKey struct {
	value    string
	deadline time.Time // until which the key is safe to use
}

// A rejection is the entries that a partition has rejected together.
//
// It does not prove that an earlier attempt, whose response was lost, has stored nothing: the
// topic's limits may have changed in between. The parts then keep the idempotency key of that
// attempt. A partition stores one batch per key, so at most one of the two is written. Once a part
// is written, the earlier attempt never will be, and the next part needs a key of its own.
type rejection struct {
	entries []*entry
	key     idempotencyKey // of the last request for these entries
}

// mergeBatches joins batches of one route.
func mergeBatches(batches []*batch) *batch {
	if len(batches) == 1 {
		return batches[0]
	}
	merged := &batch{route: batches[0].route}
	var data [][]byte
	var entries [][]entry
	var start int32
	for _, b := range batches {
		for i := range b.entries {
			b.entries[i].start += start
			b.entries[i].end += start
		}
		data, entries, start = append(data, b.data), append(entries, b.entries), start+int32(len(b.data))
		merged.size, merged.done = merged.size+b.size, append(merged.done, b.done...)
	}
	merged.data, merged.entries = bytes.Join(data, nil), slices.Concat(entries...)
	return merged
}

func (b *batch) isMerged() bool { return len(b.done) > 1 }

// seal prepares a batch for sending, once it gets no more records.
func (b *batch) seal() {
	whole := &request{route: b.route, batch: b, entries: make([]*entry, len(b.entries))}
	for i := range b.entries {
		whole.entries[i] = &b.entries[i]
	}
	b.requests = []*request{whole}
}

// fail gives the error to the entries that are not final.
func (b *batch) fail(err error) {
	for _, r := range b.requests {
		fail(r.entries, err)
	}
	b.requests = nil
}

// chooseKey gives the request its idempotency key, unless it has one.
func (r *request) chooseKey() {
	if r.key.value != "" {
		return
	}
	isUnknown := func(e *entry) bool { return e.unknown }
	r.isReplacement = r.rejection != nil && slices.ContainsFunc(r.entries, isUnknown)
	if r.isReplacement {
		r.key = r.rejection.key
		return
	}
	r.key = idempotencyKey{randomID(), time.Now().Add(deliveryTimeout)}
	if r.rejection != nil {
		// What is written under the new key says nothing about the earlier parts.
		r.rejection.entries = slices.DeleteFunc(r.rejection.entries, (*entry).final)
		r.rejection.key = r.key
	}
}

func (r *request) isExpired() bool { return !time.Now().Before(r.key.deadline) }

func (r *request) toProto(topic string, compression narupb.Compression) *narupb.ProduceRequest {
	pb := &narupb.ProduceRequest{
		Topic: topic, IdempotencyKey: r.key.value, IsReplacement: r.isReplacement, Compression: compression,
	}
	if r.isExplicit {
		pb.Partition = &r.partition
	}
	records := r.batch.data
	if r.rejection != nil {
		records = nil
		for _, e := range r.entries {
			records = append(records, r.batch.data[e.start:e.end]...)
		}
	}
	pb.ProtoReflect().SetUnknown(records)
	return pb
}

// abandon records that a stream has ended without a response to the request.
func (r *request) abandon(mayHaveStarted bool) {
	r.sentAt = time.Time{}
	if mayHaveStarted {
		for _, e := range r.entries {
			e.unknown = true
		}
	} else if r.attempts--; r.attempts == 0 && !r.isReplacement {
		// The time that it waits behind another request's failure does not age its key.
		r.key = idempotencyKey{}
	}
}

// apply updates the entries. It returns an error if the request must be sent again.
func (r *request) apply(topic string, response *narupb.ProduceResponse) (retry error) {
	r.sentAt = time.Time{}
	failures := map[int32]*narupb.ProduceError{}
	for _, failure := range response.Errors {
		failures[failure.Partition] = failure
	}
	failed := map[int32][]*entry{}
	for i, m := range response.Records {
		switch e := r.entries[i]; {
		case e.written:
		case m.Offset >= 0:
			e.Metadata, e.written = Metadata{m.Partition, m.Offset}, true
		default:
			failure := failures[m.Partition]
			failed[m.Partition] = append(failed[m.Partition], e)
			e.unknown = e.unknown || failure.GetIsOutcomeUnknown()
			if retry == nil && failure.GetIsRetriable() {
				// The error has the code Unknown, which is retriable.
				retry = &PartitionError{m.Partition, failure.Reason, failure.Message}
			}
		}
	}
	if retry != nil {
		return retry
	}
	if r.rejection != nil && len(failed) == 0 {
		for _, e := range r.rejection.entries {
			e.unknown = false
		}
	}
	var parts []*request
	for partition, entries := range failed {
		of := r.rejection
		if of == nil {
			of = &rejection{entries, r.key}
		}
		for _, part := range r.split(topic, entries, failures[partition]) {
			parts = append(parts, &request{
				route: route{partition, true}, batch: r.batch, entries: part, rejection: of,
			})
		}
	}
	r.batch.requests = append(parts, r.batch.requests[1:]...)
	return nil
}

// split fails those of a partition's entries that are to blame, and groups the others.
func (r *request) split(topic string, entries []*entry, failure *narupb.ProduceError) [][]*entry {
	errorOf := func(message string) error {
		cause := &PartitionError{failure.GetPartition(), failure.GetReason(), message}
		return fmt.Errorf("naru: produce to %s: %w", topic, cause)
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
