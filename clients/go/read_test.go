package naru_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"naru.dev/naru"
	"naru.dev/naru/narupb"
)

// A reader runs in the background. Its handler waits for the test to supply each result.
type reader struct {
	t       *testing.T
	records chan naru.Record
	results chan error
	done    chan error
	cancel  context.CancelFunc
}

func (c *cluster) read(run func(context.Context, naru.Handler) error) *reader {
	ctx, cancel := context.WithCancel(c.t.Context())
	r := &reader{c.t, make(chan naru.Record, 10), make(chan error), nil, cancel}
	r.done = background(func() error {
		return run(ctx, func(ctx context.Context, record naru.Record) error {
			r.records <- record
			select {
			case err := <-r.results:
				return err
			case <-ctx.Done():
				return ctx.Err()
			}
		})
	})
	return r
}

func (c *cluster) consume() *reader {
	return c.read(func(ctx context.Context, handle naru.Handler) error {
		return c.Consume(ctx, "g", []string{"t"}, handle)
	})
}

func (c *cluster) work(opts ...naru.WorkOption) *reader {
	return c.read(func(ctx context.Context, handle naru.Handler) error {
		return c.Work(ctx, "g", []string{"t"}, handle, opts...)
	})
}

func (c *cluster) tail(opts ...naru.TailOption) *reader {
	return c.read(func(ctx context.Context, handle naru.Handler) error {
		for r, err := range c.Tail(ctx, "t", opts...) {
			if err != nil || handle(ctx, r) != nil {
				return err
			}
		}
		return nil
	})
}

// finish makes the handler of the next record, which must have the offset, return err.
func (r *reader) finish(offset int64, err error) {
	r.t.Helper()
	equal(r.t, (<-r.records).Offset, offset)
	r.results <- err
}

// keepAlive sends keepalives for a while.
func (s *stream) keepAlive(d time.Duration) {
	for range d / time.Second {
		time.Sleep(time.Second)
		s.send("idle {}")
	}
}

func batch(partition int, offsets ...int) string {
	text := fmt.Sprintf("batch {topic: 't' partition: %d", partition)
	for _, offset := range offsets {
		text += fmt.Sprintf(" records {offset: %d}", offset)
	}
	return text + "}"
}

func processed(partition, offset int) string {
	return fmt.Sprintf("processed {offsets {topic: 't' partition: %d offset: %d}}", partition, offset)
}

func delivery(id int) string {
	return fmt.Sprintf("batch {deliveries {id: %d record {offset: %[1]d}}}", id)
}

func ack(id int, kind, text string) string {
	return fmt.Sprintf("acknowledge {delivery_ids: %d type: ACKNOWLEDGE_TYPE_%s error: %q}", id, kind, text)
}

func TestConsume(t *testing.T) {
	script(t, "reports progress after a slow record and a batch", func(t *testing.T, c *cluster) {
		r, s := c.consume(), c.accept(batch(0, 1, 2, 3))
		s.keepAlive(time.Minute)
		r.finish(1, nil)
		s.expect(processed(0, 2))
		r.finish(2, nil)
		r.finish(3, nil)
		s.expect(processed(0, 4))
	})
	script(t, "releases a revoked partition after the current record", func(t *testing.T, c *cluster) {
		r, s := c.consume(), c.accept(batch(0, 1, 2), batch(1, 10), batch(0, 3))
		s.send("revoking {partitions {topic: 't'}}")
		r.finish(1, nil)
		s.expect(processed(0, 2))
		s.expect("released {partitions {topic: 't'}}")
		r.finish(10, nil)
		s.expect(processed(1, 11))
		s.send(batch(1, 11))
		r.finish(11, nil)
	})
	script(t, "drops the records of a reassigned partition", func(t *testing.T, c *cluster) {
		r, s := c.consume(), c.accept(batch(0, 5, 6))
		s.send("assigned {partitions {topic: 't'}}", batch(0, 0))
		r.finish(5, nil)
		r.finish(0, nil)
		s.expect(processed(0, 1))
	})
	script(t, "resumes as the same member, without the old records", func(t *testing.T, c *cluster) {
		r, s := c.consume(), c.accept(batch(0, 5, 6))
		id := s.first.(*narupb.ConsumeRequest).GetStart().MemberId
		equal(t, id == "", false)
		s.end(codes.Aborted)
		r.finish(5, nil)
		s = c.accept(batch(0, 2))
		s.match(s.first, "start {group: 'g' topics: 't' auto_offset_reset {earliest {}} member_id: '"+id+
			"' isolation_level: ISOLATION_LEVEL_READ_COMMITTED}")
		r.finish(2, nil)
		s.expect(processed(0, 3))
	})
	unavailable := status.Error(codes.Unavailable, "of another service")
	for _, exit := range []struct {
		name  string
		cause func(*cluster, *reader)
		want  error
	}{
		{"the context ends", func(_ *cluster, r *reader) { r.cancel() }, nil},
		{"the client closes", func(c *cluster, _ *reader) { c.Close() }, naru.ErrClosed},
		{"the handler fails", func(_ *cluster, r *reader) { r.finish(2, unavailable) }, unavailable},
	} {
		script(t, "commits and leaves when "+exit.name, func(t *testing.T, c *cluster) {
			r, s := c.consume(), c.accept(batch(0, 1, 2, 3))
			r.finish(1, nil)
			exit.cause(c, r)
			s.expect(processed(0, 2))
			s.expectHalfClose()
			equal(t, len(r.done), 0)
			s.end(codes.OK)
			equal(t, <-r.done, exit.want)
			equal(t, c.log.String(), "")
		})
	}
}

func TestTail(t *testing.T) {
	script(t, "resumes at the cursor, with its options", func(t *testing.T, c *cluster) {
		r := c.tail(naru.FromTime(time.UnixMilli(5)), naru.ReadUncommitted(), naru.UntilEnd())
		c.accept("cursor: 'a'", "cursor: 'b'"+batch(0, 1, 2)).end(codes.Internal)
		r.finish(1, nil)
		r.finish(2, nil)
		s := c.accept()
		s.match(s.first, `topic: 't' cursor: 'b' position {timestamp_ms: 5} until_end: true
			isolation_level: ISOLATION_LEVEL_READ_UNCOMMITTED continue_at_gaps: true`)
		s.end(codes.OK)
		equal(t, <-r.done, nil)
	})
	script(t, "keeps its stream in a slow loop, and ends it on a break", func(t *testing.T, c *cluster) {
		r, s := c.tail(), c.accept(batch(0, 1))
		time.Sleep(time.Minute)
		r.finish(1, nil)
		s.send(batch(0, 2, 3))
		r.finish(2, errors.New("break"))
		equal(t, <-r.done, nil)
		<-s.Context().Done()
	})
}

func TestWork(t *testing.T) {
	script(t, "accepts, releases and rejects", func(t *testing.T, c *cluster) {
		r, s := c.work(), c.accept(delivery(1))
		r.finish(1, nil)
		s.expect(ack(1, "ACCEPT", ""))
		s.send(delivery(2))
		r.finish(2, errors.New("\xff"+strings.Repeat("x", 5000)))
		s.expect(ack(2, "RELEASE", "\uFFFD"+strings.Repeat("x", 1023)))
		s.send(delivery(3))
		r.finish(3, fmt.Errorf("job: %w", naru.Reject(errors.New("bad"))))
		s.expect(ack(3, "REJECT", "job: bad"))
		s.send("acknowledged {failures {message: 'lock lost'}}")
		equal(t, strings.Contains(c.log.String(), "lock lost"), true)
	})
	script(t, "runs handlers concurrently, also across streams", func(t *testing.T, c *cluster) {
		r := c.work(naru.Concurrency(2), naru.ProcessingTimeout(time.Second))
		s := c.accept(delivery(1), delivery(2))
		id := s.first.(*narupb.ReceiveRequest).GetStart().MemberId
		equal(t, id != "", true)
		s.match(s.first, "start {group: 'g' topics: 't' credit_records: 2 processing_timeout {seconds: 1} member_id: '"+id+"'}")
		<-r.records
		<-r.records
		s.end(codes.Unavailable)
		s = c.accept(delivery(3))
		equal(t, len(r.records), 0)
		r.results <- nil
		r.results <- nil
		r.finish(3, nil)
		s.expect(ack(3, "ACCEPT", ""))
	})
	script(t, "drains when the context ends", func(t *testing.T, c *cluster) {
		r, s := c.work(naru.Concurrency(2)), c.accept(delivery(1))
		r.cancel()
		s.expect("drain {}")
		s.send(delivery(2), "drained {}")
		r.finish(1, nil)
		s.expect(ack(1, "ACCEPT", ""))
		s.expectHalfClose()
		s.end(codes.OK)
		equal(t, <-r.done, nil)
		equal(t, len(r.records), 0)
	})
	script(t, "limits the waits for a handler and for the broker", func(t *testing.T, c *cluster) {
		r, s, start := c.work(), c.accept(delivery(1)), time.Now()
		r.cancel()
		s.expect("drain {}")
		s.keepAlive(19 * time.Second)
		s.expect(ack(1, "RELEASE", "context canceled"))
		equal(t, <-r.done, nil)
		equal(t, time.Since(start), 25*time.Second)
		equal(t, strings.Contains(c.log.String(), "cannot leave"), true)
	})
}

func TestLatency(t *testing.T) {
	script(t, "a consumer takes turns among its partitions", func(t *testing.T, c *cluster) {
		r := c.consume()
		s := c.accept("batch {records [{offset: 0}, {offset: 1}, {offset: 2}]}")
		s.send("batch {partition: 1 records {offset: 10}}")
		for _, offset := range []int64{0, 10, 1, 2} {
			time.Sleep(200 * time.Millisecond)
			r.finish(offset, nil)
		}
		s.end(codes.NotFound)
		fails(t, <-r.done, "scripted")
	})
	script(t, "the watchdog is as quick at every freeze", func(t *testing.T, c *cluster) {
		r := c.consume()
		start := time.Now()
		for range 3 {
			c.accept("idle {}", "idle {}")
		}
		c.accept().end(codes.NotFound)
		equal(t, time.Since(start).Truncate(time.Second), 3*8*time.Second)
		fails(t, <-r.done, "scripted")
	})
}
