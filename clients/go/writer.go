package naru

import (
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"naru.dev/naru/narupb"
)

const (
	maxInFlight = 16
	// The least time between a request and a following one that is not full.
	partialInterval = 5 * time.Millisecond
	// A broker limits its streams, so one without requests in flight is half-closed after this time.
	maxIdleTime = 100 * time.Millisecond
)

// A writer sends the batches of one topic, with several requests in flight on one stream.
//
// The broker writes each partition in request order, and not at all after it has failed, but later
// requests may still write the other partitions. After any failure, the writer ends the stream, and
// sends the requests that have not fully succeeded again, in order and with their idempotency keys.
// Each partition thus stores its records once, in order. The parts of a rejected batch go one at a
// time, and before the later batches.
//
// All fields belong to the goroutine of run.
type writer struct {
	client *Client
	topic  string
	queue  *topicQueue

	batches  []*batch // taken from the queue; their callbacks have not run
	inFlight []*request
	lastSent time.Time
	sizer    sizer
	missing  []*request // those for which the current stream has reported that the partition is missing
	// From a failure until the next success, one request is in flight. The others would most likely
	// be sent in vain, up to 8 MiB for each retry.
	isRecovering bool
	expiry       *time.Timer // ends the retries
	isRetired    bool
}

func (w *writer) run() {
	for !w.isRetired {
		ctx, cancel := context.WithCancelCause(context.Background())
		w.expiry = time.AfterFunc(deliveryTimeout, func() { cancel(gaveUp(deliveryTimeout)) })
		err := w.client.retry(ctx, "produce to "+w.topic, requestTimeout, w.serve)
		w.expiry.Stop()
		// The timer may have fired for a request that then succeeded.
		if r := w.oldest(); err != nil && (ctx.Err() == nil || r != nil && r.isExpired()) {
			w.abort(err, func(*batch) bool { return true })
		}
		cancel(nil)
		w.retireIfIdle()
	}
}

func (w *writer) retireIfIdle() {
	w.isRetired = w.isRetired || len(w.batches) == 0 && w.client.buffer.retire(w.topic)
}

// serve serves one stream. Unlike the unary Produce, ProduceStream also reports the offsets of a
// request that has succeeded in part.
func (w *writer) serve(a *attempt) error {
	if w.oldest() == nil {
		if b, _ := w.take(true); b == nil {
			return nil
		}
	}
	w.watchExpiry()
	defer w.watchExpiry()
	a.silence = requestTimeout
	stream, err := narupb.NewProducerServiceClient(a.conn).ProduceStream(a.ctx)
	if err != nil {
		return err
	}
	responses := receiveAll(a, stream.Recv)
	timer := time.NewTimer(idleInterval)
	defer timer.Stop()
	// The first response with an error decides whether the next stream is a retry, with a backoff.
	var hasFailed, hasResponded bool
	var retry error
	for isOpen, lastActive := true, time.Now(); ; {
		if isOpen {
			wait := w.sendAll(a, stream.Send)
			// A proxy may withhold the status of a failed stream until the client's next frame.
			idleTimeout := idleInterval
			if len(w.inFlight) == 0 {
				idleTimeout = maxIdleTime
			}
			left := idleTimeout - min(time.Since(lastActive), time.Since(w.lastSent))
			if isOpen = left > 0; isOpen {
				timer.Reset(min(left, wait))
			} else {
				// The next record need not wait for the end of this stream.
				w.retireIfIdle()
				stream.CloseSend()
			}
		}
		w.watchExpiry()
		select {
		case <-w.queue.wakeups:
		case <-timer.C:
		case response, ok := <-responses:
			if !ok {
				return w.endStream(a, hasResponded, hasFailed, retry)
			}
			if retry == errMalformed {
				continue
			}
			err := w.apply(a, response)
			if err == errMalformed || !hasFailed && len(response.Errors) > 0 {
				hasFailed, retry, isOpen = true, err, false
				stream.CloseSend()
			}
			lastActive, hasResponded = time.Now(), true
		}
	}
}

// sendAll sends the requests that are due, and returns the time after which more may be.
func (w *writer) sendAll(a *attempt, send func(*narupb.ProduceRequest) error) time.Duration {
	for w.hasRoom() {
		r, isBlocked := w.nextTaken()
		if isBlocked {
			break
		}
		if r == nil {
			wait := w.partialDelay(a.conn)
			b, hasMore := w.take(wait <= 0)
			if b == nil && hasMore {
				return wait
			} else if b == nil {
				break
			}
			r = b.requests[0]
		}
		if r.chooseKey(); r.isExpired() {
			break
		}
		w.lastSent = time.Now()
		r.sentAt, w.inFlight = w.lastSent, append(w.inFlight, r)
		r.attempts, r.bytesInFlight = r.attempts+1, w.bytesInFlight()
		send(r.toProto(w.topic, w.client.compression))
	}
	return idleInterval
}

// hasRoom reports whether another request may be in flight.
func (w *writer) hasRoom() bool {
	if len(w.inFlight) == 0 {
		return true
	}
	limit := maxInFlightBytes
	if !w.inFlight[0].isExplicit {
		limit = w.sizer.inFlightBytes()
	}
	return !w.isRecovering && len(w.inFlight) < maxInFlight && w.bytesInFlight() < limit
}

func (w *writer) bytesInFlight() (size int) {
	for _, r := range w.inFlight {
		size += r.batch.size
	}
	return size
}

// nextTaken returns the first request that is to be sent among the taken batches, if any.
func (w *writer) nextTaken() (r *request, isBlocked bool) {
	for _, b := range w.batches {
		if len(b.requests) == 0 {
			continue
		}
		r := b.requests[0]
		if r.rejection != nil && len(w.inFlight) > 0 {
			return nil, true
		}
		if r.sentAt.IsZero() {
			return r, false
		}
	}
	return nil, false
}

// partialDelay returns how long a batch that is not full should wait.
//
// While the oldest request is within about the shortest round trip, it is the network that takes
// the time, and a distant client should not wait for it. An older request shows a busy broker, which
// is better served by one large batch than by a queue of small ones.
func (w *writer) partialDelay(cn *conn) time.Duration {
	if len(w.inFlight) == 0 {
		return 0
	}
	if time.Since(w.inFlight[0].sentAt) >= time.Duration(cn.minRoundTrip.Load())*5/4 {
		return idleInterval
	}
	return partialInterval - time.Since(w.lastSent)
}

func (w *writer) take(flush bool) (b *batch, hasMore bool) {
	if w.isRetired {
		return nil, false
	}
	taken, hasMore := w.client.buffer.take(w.queue, flush, &w.sizer)
	if len(taken) > 0 {
		b = mergeBatches(taken)
		b.seal()
		w.batches = append(w.batches, b)
	}
	return b, hasMore
}

// oldest returns the first request that has not succeeded, if any.
func (w *writer) oldest() *request {
	if len(w.batches) == 0 {
		return nil
	}
	return w.batches[0].requests[0]
}

// watchExpiry ends the retries when the oldest key expires. A first attempt may take longer.
func (w *writer) watchExpiry() {
	if r := w.oldest(); r == nil || r.attempts == 1 && !r.sentAt.IsZero() {
		w.expiry.Stop()
	} else {
		r.chooseKey()
		w.expiry.Reset(time.Until(r.key.deadline))
	}
}

// apply returns an error if the response calls for a retry.
func (w *writer) apply(a *attempt, response *narupb.ProduceResponse) error {
	if len(w.inFlight) == 0 || len(response.Records) != len(w.inFlight[0].entries) {
		a.cancel(errMalformed)
		return errMalformed
	}
	r := w.inFlight[0]
	w.inFlight[0], w.inFlight = nil, w.inFlight[1:]
	if len(response.Errors) == 0 {
		a.conn.observeRoundTrip(time.Since(r.sentAt))
		a.failures.Store(0)
		w.isRecovering = false
	}
	w.sizer.observe(r, response, time.Since(r.sentAt))
	err := r.apply(w.topic, response)
	if missing := r.entries[0].err; missing != nil && r.isExplicit && isMissingPartition(missing) {
		w.missing = append(w.missing, r)
	}
	w.complete()
	return err
}

// endStream decides about the requests without a response, and returns the result of the attempt.
func (w *writer) endStream(a *attempt, hasResponded, hasFailed bool, retry error) error {
	err, unanswered := context.Cause(a.ctx), w.inFlight
	// Before it ends a stream with a final status, a broker responds to all that it has started.
	// The exception is a permission that is revoked while the stream runs. The next stream, with a
	// single request, then shows which one is denied.
	isRevoked := !hasFailed && (hasResponded || len(unanswered) > 1) &&
		status.Code(err) == codes.PermissionDenied
	isFinal := !a.mayRetry(err) && retry != errMalformed && !isRevoked
	for _, r := range unanswered {
		r.abandon(!isFinal)
	}
	w.inFlight, w.isRecovering = nil, hasFailed || len(unanswered) > 0
	for _, r := range w.missing {
		w.abort(r.entries[0].err, func(b *batch) bool { return b.route == r.route })
	}
	w.missing = nil
	switch {
	case hasFailed:
		return retry
	case len(unanswered) == 0 || isRevoked:
		return nil
	case !isFinal || status.Code(err) == codes.NotFound:
		return err
	}
	r := unanswered[0]
	fail(r.entries, fmt.Errorf("naru: %s: %w", a.name, err))
	r.batch.requests = r.batch.requests[1:]
	w.complete()
	return nil
}

func isMissingPartition(err error) bool {
	var cause *PartitionError
	return errors.As(err, &cause) && cause.Reason == "UNKNOWN_TOPIC_OR_PARTITION"
}

// abort fails the matching batches, including those that wait. An outage takes 100 seconds to fail a
// batch, and a missing topic or partition takes two. The batches with the same destination must not
// each wait that long in turn.
func (w *writer) abort(cause error, matches func(*batch) bool) {
	for b, _ := w.take(true); b != nil; b, _ = w.take(false) {
	}
	for _, b := range w.batches {
		if matches(b) {
			b.fail(cause)
		}
	}
	w.complete()
}

// complete runs the callbacks of the finished batches, in order.
func (w *writer) complete() {
	for len(w.batches) > 0 && len(w.batches[0].requests) == 0 {
		b := w.batches[0]
		w.batches[0], w.batches = nil, w.batches[1:]
		for i := range b.entries {
			e := &b.entries[i]
			if e.err != nil && e.unknown {
				e.err = fmt.Errorf("%w (%w)", e.err, ErrOutcomeUnknown)
			}
			if e.done != nil {
				e.done(e.Metadata, e.err)
			} else if e.err != nil {
				w.client.buffer.keepError(e.err)
			}
		}
		w.client.buffer.free(b)
	}
}
