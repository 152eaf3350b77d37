package naru

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"naru.dev/naru/narupb"
)

const (
	// Per partition. The broker also limits the window of a stream to 8 MiB.
	consumeCredit = 100_000
	// How long Commit and Seek wait for the group.
	commitTimeout = 30 * time.Second
)

// ErrPartitionLost is wrapped by the error of a commit whose partition has gone to another member.
// That member handles the records again. The consumer remains usable.
var ErrPartitionLost = errors.New("the partition is no longer assigned to this consumer")

var errUncommitted = errors.New("naru: Poll needs a Commit or Seek for the records of the last Poll")

// A Consumer is a member of a consumer group, for applications that need more control than
// [Client.Consume] and [Client.ConsumeBatches] give. It alternates between [Consumer.Poll] and
// [Consumer.Commit]. Only Commit finishes records, so whatever else happens, the group never passes
// a record that the application has not finished.
//
// Use a Consumer from one goroutine at a time. Only Close may be called from any.
type Consumer struct {
	client  *Client
	config  consumeConfig
	name    string
	timeout time.Duration // the processing timeout

	// A goroutine keeps a stream open. Without it, the session could expire between two calls.
	stopStreams context.CancelFunc
	stopped     chan struct{}
	closeOnce   sync.Once
	closeErr    error
	unwatch     func() bool // undoes the watch on the client's Close

	mu       sync.Mutex
	changed  broadcast
	member   *member
	reporter *time.Timer // reports the progress that finish has held back
	waiters  int         // the calls that wait for the group
	lastCall time.Time   // when the last of them returned
	isClosed bool
	err      error // why no further stream is opened
}

// NewConsumer joins a consumer group in the background. A new group starts at the first record.
// Errors of the join, such as a missing topic, are returned by the consumer's methods. The caller
// must close the consumer. [Client.Close] does so too.
func (c *Client) NewConsumer(group string, topics []string, opts ...ConsumeOption) (*Consumer, error) {
	co, err := c.openConsumer(group, topics, opts)
	if err != nil {
		return nil, err
	}
	co.locked(func() { co.unwatch = context.AfterFunc(c.lifetime, func() { co.Close() }) })
	return co, nil
}

func (c *Client) openConsumer(group string, topics []string, opts []ConsumeOption) (*Consumer, error) {
	// With the same member id, a new stream takes over the partitions of the former one at once.
	config := consumeConfig{&narupb.ConsumeStart{
		Group: group, Topics: append([]string(nil), topics...), MemberId: randomID(),
		AutoOffsetReset: FromEarliest().pb, IsolationLevel: readCommitted, CreditRecords: consumeCredit,
		RecordFormat: packedFormat,
	}, notices{c.logGap, c.logOpenTransaction}}
	for _, opt := range opts {
		opt.consume(&config)
	}
	if err := c.addReader(); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(context.Background())
	co := &Consumer{
		client: c, config: config, name: "consume in " + group, member: newMember(),
		timeout:     cmp.Or(config.ProcessingTimeout.AsDuration(), defaultProcessingTimeout),
		stopStreams: cancel, stopped: make(chan struct{}), lastCall: time.Now(),
	}
	co.reporter = time.AfterFunc(progressInterval, func() { co.locked(co.member.report) })
	go func() {
		defer close(co.stopped)
		defer co.reporter.Stop()
		err := c.retry(ctx, co.name, firstFrameTimeout, func(a *attempt) error {
			err := co.serve(ctx, a)
			co.awaitApplication(ctx, status.Code(err) == codes.Aborted)
			return err
		})
		if ctx.Err() != nil {
			err = ErrClosed
		}
		co.locked(func() { co.err = err })
	}()
	return co, nil
}

// Poll returns up to maxRecords records, in the order of each partition. It returns when it has that
// many, when the broker sends no more before a commit, or after timeout, possibly with none. The
// caller may retain the records. Poll also runs the callbacks [OnGap] and [OnOpenTransaction], and
// returns their errors.
//
// Poll fails while records of the previous Poll are neither committed nor dropped by
// [Consumer.Seek]. A rebalance waits for these records too, up to the [ProcessingTimeout].
// If ctx ends, Poll returns its error, and after Close, [ErrClosed].
func (co *Consumer) Poll(ctx context.Context, maxRecords int, timeout time.Duration) ([]Record, error) {
	limits := pollLimits{maxRecords: maxRecords, timeout: timeout}
	if err := limits.validate(); err != nil {
		return nil, err
	}
	return co.poll(ctx, nil, limits)
}

type pollLimits struct {
	maxRecords int
	minRecords int // to wait for even after the timeout
	timeout    time.Duration
}

func (l pollLimits) validate() error {
	if l.maxRecords < 1 {
		return fmt.Errorf("naru: maxRecords must be >= 1, got %d", l.maxRecords)
	}
	if l.timeout < 0 {
		return fmt.Errorf("naru: timeout must be >= 0, got %v", l.timeout)
	}
	return nil
}

// poll appends to records.
func (co *Consumer) poll(ctx context.Context, records []Record, limits pollLimits) ([]Record, error) {
	m, deadline := co.member, time.Now().Add(limits.timeout)
	for {
		var notice *narupb.ConsumeResponse
		err := co.wait(ctx, deadline, func(isLate bool) (bool, error) {
			switch {
			case co.isClosed || co.client.isClosing.Load():
				return false, ErrClosed
			case ctx.Err() != nil:
				return false, ctx.Err()
			case len(m.outstanding) > 0:
				return false, errUncommitted
			case len(m.notices) > 0:
				notice = m.notices[0]
				return true, nil
			}
			count, isWindowFull := m.available(limits.maxRecords)
			isDue := isLate && count >= limits.minRecords && co.err == nil
			if count == limits.maxRecords || isWindowFull || isDue {
				records = m.take(records, count)
				return true, nil
			}
			m.report()
			return false, nil
		})
		if err != nil || notice == nil {
			return records, err
		}
		if err := co.notify(ctx, notice); err != nil {
			return nil, err
		}
	}
}

// notify passes a notice to the application. A gap that it refuses stays in the way of later polls.
func (co *Consumer) notify(ctx context.Context, notice *narupb.ConsumeResponse) (err error) {
	if gap := notice.GetGap(); gap == nil {
		err = co.config.openTransaction(ctx, notice.GetOpenTransaction())
	} else if err = co.config.gap(ctx, gap); err != nil {
		return err
	}
	co.locked(func() { co.member.finishNotice(notice) })
	return err
}

// finish finishes the first n outstanding records, which the broker commits within a second.
func (co *Consumer) finish(n int) {
	co.locked(func() {
		m := co.member
		isScheduled := len(m.unreported) > 0
		m.finish(n)
		if delay := m.reportDelay(); delay <= 0 {
			m.report()
		} else if !isScheduled {
			co.reporter.Reset(delay)
		}
	})
}

// Commit finishes the records of the last Poll, and waits until the group has stored their offsets.
// If ctx has ended, or the group does not confirm within 30 seconds, Commit returns an error, but
// the records are still finished: the consumer goes on trying to commit them, at the latest in
// Close. See also [ErrPartitionLost].
func (co *Consumer) Commit(ctx context.Context) error {
	var isClosed bool
	co.locked(func() {
		if isClosed = co.isClosed; !isClosed {
			co.member.finish(math.MaxInt)
			co.member.requestCommit()
		}
	})
	if isClosed {
		return ErrClosed
	}
	return co.awaitCommit(ctx, commitTimeout)
}

func (co *Consumer) awaitCommit(ctx context.Context, timeout time.Duration) error {
	return co.wait(ctx, time.Now().Add(timeout), func(isLate bool) (bool, error) {
		if m := co.member; len(m.unconfirmed) == 0 && m.lost != nil {
			key := *m.lost
			m.lost = nil
			return false, fmt.Errorf("naru: %s: commit %v: %w", co.name, key, ErrPartitionLost)
		} else if len(m.unconfirmed) == 0 {
			return true, nil
		} else if isLate {
			return false, fmt.Errorf("naru: %s: the commit was not confirmed within %v", co.name, timeout)
		}
		return false, nil
	})
}

// Seek moves the consumer to a position in a partition, and returns once the group has committed
// that position. It waits up to 30 seconds, also for the partition to be assigned to this consumer.
// An offset beyond the end is refused. After other errors, the position may have changed.
//
// The partition's records of the last Poll are dropped without being finished. Those of other
// partitions still need a Commit or a Seek of their own.
func (co *Consumer) Seek(ctx context.Context, topic string, partition int32, to Position) error {
	if to.pb == nil || to.pb.GetOffset() < 0 || to.pb.GetTimestampMs() < 0 {
		return fmt.Errorf("naru: position must be an offset or a time >= 0, got {%v}", to.pb)
	}
	// The broker would commit any offset, and the group would skip the records up to it.
	if end, err := co.client.endOffset(ctx, topic, partition); err != nil {
		return err
	} else if offset := to.pb.GetOffset(); offset > end {
		return fmt.Errorf("naru: offset in %s/%d must be <= %d, got %d", topic, partition, end, offset)
	}
	m, s := co.member, &seek{key: topicPartition{topic, partition}, to: to.pb}
	defer co.locked(func() { m.abandonSeek(s) })
	return co.wait(ctx, time.Now().Add(commitTimeout), func(isLate bool) (bool, error) {
		switch {
		case s.isDone:
			return true, nil
		case co.isClosed:
			return false, ErrClosed
		case isLate && m.owned != nil && !m.owned[s.key]:
			return false, fmt.Errorf("naru: %s: seek: %v is not assigned to this consumer", co.name, s.key)
		case isLate:
			return false, fmt.Errorf("naru: %s: seek in %v was not confirmed within %v",
				co.name, s.key, commitTimeout)
		case m.seek == nil && ctx.Err() == nil:
			m.startSeek(s)
		}
		return false, nil
	})
}

// Close commits the finished records and leaves the group. If a broker fails at that moment, Close
// tries others for up to ten seconds. An error means that finished records may be delivered again.
//
// Close does not wait for the records of a Poll that are not committed yet, so the group delivers
// them again. To stop a loop without repeating records, cancel the context of its Poll instead.
func (co *Consumer) Close() error {
	co.closeOnce.Do(func() {
		defer co.client.readers.Done()
		co.locked(func() {
			if co.unwatch != nil {
				co.unwatch()
			}
			co.isClosed = true
			co.member.finish(0)
			co.member.requestCommit()
		})
		co.closeErr = co.awaitCommit(context.Background(), closeTimeout)
		co.stopStreams()
		<-co.stopped
	})
	return co.closeErr
}

// wait calls check with the lock held, at once and after each change, until it is done or fails.
// The argument of check tells whether the deadline has passed.
func (co *Consumer) wait(
	ctx context.Context, deadline time.Time, check func(isLate bool) (bool, error),
) error {
	co.mu.Lock()
	defer co.mu.Unlock()
	co.waiters++
	co.changed.notify()
	defer func() { co.waiters, co.lastCall = co.waiters-1, time.Now() }()
	var expired <-chan time.Time
	for {
		left := time.Until(deadline)
		if done, err := check(left <= 0); done || err != nil {
			return err
		}
		if err := cmp.Or(co.err, ctx.Err()); err != nil {
			return err
		}
		if expired == nil && left > 0 {
			expired = time.After(left)
		}
		changed := co.changed.next()
		co.mu.Unlock()
		select {
		case <-changed:
		case <-expired:
		case <-ctx.Done():
		}
		co.mu.Lock()
	}
}

// A consumeFrame is a response with its validated records, if it has any.
type consumeFrame struct {
	*narupb.ConsumeResponse
	records recordList
}

func receiveConsumeFrame(stream narupb.ConsumerService_ConsumeClient) (*consumeFrame, error) {
	response, err := stream.Recv()
	if err != nil {
		return nil, err
	}
	records, err := recordsOf(response.GetBatch())
	return &consumeFrame{response, records}, err
}

func (co *Consumer) serve(ctx context.Context, a *attempt) error {
	stream, err := narupb.NewConsumerServiceClient(a.conn).Consume(a.ctx)
	if err != nil {
		return err
	}
	a.detach()
	stream.Send(&narupb.ConsumeRequest{Frame: &narupb.ConsumeRequest_Start{Start: co.config.ConsumeStart}})
	frames := receiveAll(a, func() (*consumeFrame, error) { return receiveConsumeFrame(stream) })
	co.locked(func() { co.member.attach(stream.Send) })
	idle := time.NewTicker(idleInterval)
	defer idle.Stop()
	for {
		select {
		case frame, ok := <-frames:
			if !ok {
				co.locked(co.member.detach)
				return context.Cause(a.ctx)
			}
			co.locked(func() { co.member.apply(frame) })
		case <-idle.C:
			co.locked(func() { stream.Send(&narupb.ConsumeRequest{Frame: &narupb.ConsumeRequest_Idle{}}) })
		case <-ctx.Done():
			co.locked(co.member.detach)
			leave(a, stream, frames, func(*consumeFrame) {})
			return ctx.Err()
		}
	}
}

// awaitApplication waits for the application's next call if that is overdue, or if its delay may be
// why the group has removed the member. If a member that hangs rejoined, it would take partitions
// from the healthy ones.
func (co *Consumer) awaitApplication(ctx context.Context, isRemoved bool) {
	co.mu.Lock()
	lastCall := co.lastCall
	mayRejoin := !isRemoved && time.Since(lastCall) < co.timeout
	for !mayRejoin && co.waiters == 0 && co.lastCall == lastCall && ctx.Err() == nil {
		changed := co.changed.next()
		co.mu.Unlock()
		select {
		case <-changed:
		case <-ctx.Done():
		}
		co.mu.Lock()
	}
	co.mu.Unlock()
}

// locked changes the state, and wakes the goroutines that wait for it.
func (co *Consumer) locked(change func()) {
	co.mu.Lock()
	defer co.mu.Unlock()
	change()
	co.changed.notify()
}
