package naru

import (
	"cmp"
	"context"
	"crypto/rand"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"naru.dev/naru/narupb"
)

// Consume joins a consumer group, and calls handle for one record at a time, in the order of each
// partition. A new group starts at the first record. Delivery is at least once: a record is
// processed when handle returns nil, and the most recent ones repeat after a crash of the program.
// If records were lost, Consume logs the [Gap] and continues, unless [OnGap] decides otherwise.
//
// Consume runs until ctx ends, and returns nil, or until handle fails, and returns its error.
// In both cases it commits the processed records and leaves the group.
func (c *Client) Consume(
	ctx context.Context, group string, topics []string, handle Handler, opts ...ConsumeOption,
) error {
	// With the same member id, a new stream takes over the partitions of the former one at once.
	start := &narupb.ConsumeStart{
		Group: group, Topics: topics, AutoOffsetReset: earliest, MemberId: rand.Text(),
		IsolationLevel: readCommitted,
	}
	config := &consumeConfig{start, notices{c.logGap, c.logOpenTransaction}}
	for _, opt := range opts {
		opt.consume(config)
	}
	if c.lifetime.Err() != nil {
		return ErrClosed
	}
	handlerCtx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(c.lifetime, func() { cancel(ErrClosed) })()

	co := c.openConsumer(ctx, start)
	defer co.close()
	for {
		it, err := co.take(handlerCtx)
		switch {
		case err != nil:
		case it.notice == nil:
			err = handle(handlerCtx, it.record)
		case it.notice.GetGap() != nil:
			err = config.gap(handlerCtx, it.notice.GetGap())
		default:
			err = config.openTransaction(handlerCtx, it.notice.GetOpenTransaction())
		}
		if err == nil {
			co.finish(it)
		} else if ctx.Err() != nil {
			return nil
		} else {
			return cmp.Or(context.Cause(handlerCtx), err)
		}
	}
}

// A consumer shares a member between the application and a goroutine that keeps a stream open for
// it. Without that goroutine, the member's session could expire while a handler runs.
type consumer struct {
	start             *narupb.ConsumeStart
	timeout           time.Duration
	changed, finished chan struct{}
	close             func() // commits and leaves the group; between two streams, only stops

	mu       sync.Mutex
	member   *member
	deadline time.Time // when the current item is overdue; zero while the application has none
	err      error     // why no further stream is opened
}

func (c *Client) openConsumer(ctx context.Context, start *narupb.ConsumeStart) *consumer {
	// The stream outlives ctx, because the running handler may still finish its record.
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	var streams sync.WaitGroup
	co := &consumer{
		start: start, member: newMember(),
		timeout: cmp.Or(start.ProcessingTimeout.AsDuration(), defaultProcessingTimeout),
		changed: make(chan struct{}, 1), finished: make(chan struct{}, 1),
		close: func() { cancel(); streams.Wait() },
	}
	streams.Go(func() {
		err := c.retry(ctx, "consume in "+start.Group, firstFrameTimeout, func(a *attempt) error {
			err := co.serve(ctx, a)
			if c.lifetime.Err() != nil {
				return nil // Nothing would close a further connection.
			}
			co.awaitOverdue(ctx, status.Code(err) == codes.Aborted)
			return err
		})
		co.locked(func() { co.err = err })
		notify(co.changed)
	})
	return co
}

// take waits for the next item.
func (co *consumer) take(ctx context.Context) (it item, err error) {
	for ctx.Err() == nil {
		var ok bool
		co.locked(func() {
			if it, ok = co.member.take(); ok {
				co.deadline = time.Now().Add(co.timeout)
			} else {
				err = co.err
			}
		})
		if ok || err != nil {
			return it, err
		}
		select {
		case <-co.changed:
		case <-ctx.Done():
		}
	}
	return it, ctx.Err()
}

func (co *consumer) finish(it item) {
	co.locked(func() {
		co.member.finish(it)
		co.deadline = time.Time{}
	})
	notify(co.finished)
}

func (co *consumer) serve(ctx context.Context, a *attempt) error {
	stream, err := narupb.NewConsumerServiceClient(a.conn).Consume(a.ctx)
	if err != nil {
		return err
	}
	a.detach()
	stream.Send(&narupb.ConsumeRequest{Frame: &narupb.ConsumeRequest_Start{Start: co.start}})
	frames := receiveAll(a, stream.Recv)
	co.locked(func() { co.member.attach(stream.Send) })
	defer co.locked(co.member.detach)
	for {
		select {
		case frame, ok := <-frames:
			if !ok {
				return context.Cause(a.ctx)
			}
			co.locked(func() { co.member.apply(frame) })
			notify(co.changed)
		case <-time.After(idleInterval):
			co.locked(func() { stream.Send(&narupb.ConsumeRequest{Frame: &narupb.ConsumeRequest_Idle{}}) })
		case <-ctx.Done():
			co.locked(co.member.report)
			leave(a, stream, frames, func(*narupb.ConsumeResponse) {})
			return ctx.Err()
		}
	}
}

// awaitOverdue waits for the current item if it is overdue, or may be why the group has removed the
// member. If a member that hangs rejoined, it would take partitions from the healthy ones.
func (co *consumer) awaitOverdue(ctx context.Context, removed bool) {
	for ctx.Err() == nil {
		var deadline time.Time
		co.locked(func() { deadline = co.deadline })
		if deadline.IsZero() || !removed && time.Now().Before(deadline) {
			return
		}
		select {
		case <-co.finished:
		case <-ctx.Done():
		}
	}
}

func (co *consumer) locked(f func()) {
	co.mu.Lock()
	defer co.mu.Unlock()
	f()
}

func notify(wakeups chan<- struct{}) {
	select {
	case wakeups <- struct{}{}:
	default:
	}
}
