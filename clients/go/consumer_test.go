package naru_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"

	"naru.dev/naru"
	"naru.dev/naru/narupb"
)

type consumer struct {
	*naru.Consumer
	t *testing.T
}

func (c *cluster) newConsumer(opts ...naru.ConsumeOption) consumer {
	co, err := c.NewConsumer("g", []string{"t"}, opts...)
	equal(c.t, err, nil)
	return consumer{co, c.t}
}

// poll expects offsets from a Poll with a timeout of one second, and returns how long it has taken.
func (co consumer) poll(maxRecords int, want ...int64) time.Duration {
	co.t.Helper()
	start := time.Now()
	records, err := co.Poll(co.t.Context(), maxRecords, time.Second)
	equal(co.t, err, nil)
	equal(co.t, offsetsOf(records), want)
	return time.Since(start)
}

func (co consumer) commit() chan error {
	return background(func() error { return co.Commit(co.t.Context()) })
}

func (co consumer) seek(to naru.Position) chan error {
	return background(func() error { return co.Seek(co.t.Context(), "t", 0, to) })
}

func offsetsOf(records []naru.Record) (offsets []int64) {
	for _, r := range records {
		offsets = append(offsets, r.Offset)
	}
	return offsets
}

func TestPoll(t *testing.T) {
	script(t, "returns at the limit, at the timeout, or at a full window", func(t *testing.T, c *cluster) {
		co, s := c.newConsumer(naru.Rack("east")), c.accept(batch(0, 1, 2), batch(0, 3, 4))
		equal(t, s.first.(*narupb.ConsumeRequest).GetStart().Rack, "east")
		commit := func(offset int) {
			done := co.commit()
			s.expect(processed(0, offset))
			s.expect("commit {}")
			s.send(committed(0, offset))
			equal(t, <-done, nil)
		}
		equal(t, co.poll(3, 1, 2, 3), 0)
		commit(4)
		equal(t, co.poll(3, 4), time.Second)
		commit(5)
		equal(t, co.poll(3), time.Second)
		s.send("batch {topic: 't' records {offset: 5} is_window_full: true}")
		equal(t, co.poll(3, 5), 0)
	})
	script(t, "finishes nothing, and refuses to pass uncommitted records", func(t *testing.T, c *cluster) {
		co, s := c.newConsumer(), c.accept(batch(0, 1, 2))
		co.poll(1, 1)
		_, err := co.Poll(t.Context(), 1, 0)
		fails(t, err, "needs a Commit or Seek")
		closed := background(co.Close)
		s.expectHalfClose()
		s.end(codes.OK)
		equal(t, <-closed, nil)
		equal(t, co.Commit(t.Context()), naru.ErrClosed)
	})
	for name, end := range map[string]func(*cluster, consumer) error{
		"consumer": func(_ *cluster, co consumer) error { return co.Close() },
		"client":   func(c *cluster, _ consumer) error { return c.Close() },
	} {
		script(t, "ends when another goroutine closes the "+name, func(t *testing.T, c *cluster) {
			co := c.newConsumer()
			done := background(func() error {
				_, err := co.Poll(t.Context(), 1, time.Hour)
				return err
			})
			s := c.accept("idle {}")
			closed := background(func() error { return end(c, co) })
			equal(t, <-done, naru.ErrClosed)
			s.expectHalfClose()
			s.end(codes.OK)
			equal(t, <-closed, nil)
		})
	}
	script(t, "returns the error of the join, even without waiting", func(t *testing.T, c *cluster) {
		co := c.newConsumer()
		c.accept().end(codes.NotFound)
		_, err := co.Poll(t.Context(), 1, 0)
		fails(t, err, "NotFound")
		_, err = co.Poll(t.Context(), 0, 0)
		fails(t, err, "maxRecords must be >= 1, got 0")
	})
	script(t, "does not pass a gap that the application has refused", func(t *testing.T, c *cluster) {
		co := c.newConsumer(naru.OnGap(func(_ context.Context, g naru.Gap) error { return g }))
		s := c.accept(assigned(0, 3), "gap {topic: 't' offset: 3 next_offset: 7}", batch(0, 7))
		for range 2 {
			_, err := co.Poll(t.Context(), 1, 0)
			fails(t, err, "gap in t/0")
		}
		done := co.seek(naru.FromOffset(9))
		s.expect("seek {partition {topic: 't'} to {offset: 9}}")
		s.send(assigned(0, 9), "committed {}", batch(0, 9))
		equal(t, <-done, nil)
		co.poll(1, 9)
	})
}

func TestCommit(t *testing.T) {
	script(t, "takes effect even if its context has ended", func(t *testing.T, c *cluster) {
		co, s := c.newConsumer(), c.accept(batch(0, 1))
		co.poll(1, 1)
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		equal(t, co.Commit(ctx), context.Canceled)
		s.expect(processed(0, 2))
		s.expect("commit {}")
		closed := background(co.Close)
		s.confirmAndEnd(0, 2)
		equal(t, <-closed, nil)
	})
	script(t, "holds up a revocation", func(t *testing.T, c *cluster) {
		co, s := c.newConsumer(), c.accept(assigned(0, 1), batch(0, 1, 2, 3))
		co.poll(2, 1, 2)
		s.send("revoking {partitions {topic: 't'}}")
		done := co.commit()
		s.expect(processed(0, 3))
		s.expect("released {partitions {topic: 't'}}")
		s.send("revoked {partitions {topic: 't'}}")
		equal(t, len(done), 0)
		s.send(committed(0, 3))
		equal(t, <-done, nil)
		co.poll(1)
	})
	// interrupted returns a commit of the offsets 0 and 1 whose stream has broken.
	interrupted := func(c *cluster) (consumer, chan error) {
		co, s := c.newConsumer(), c.accept(assigned(0, 0), from("a"))
		co.poll(2, 0, 1)
		done := co.commit()
		s.expect(processed(0, 2))
		s.end(codes.Unavailable)
		return co, done
	}
	script(t, "is repeated on the next stream", func(t *testing.T, c *cluster) {
		co, done := interrupted(c)
		s := c.accept(assigned(0, 0), from("a"))
		s.expect(processed(0, 2))
		s.expect("commit {}")
		s.send(committed(0, 1))
		equal(t, len(done), 0)
		s.send(committed(0, 2))
		equal(t, <-done, nil)
		co.poll(1, 2)
	})
	script(t, "is confirmed by the start of the next stream", func(t *testing.T, c *cluster) {
		_, done := interrupted(c)
		c.accept(assigned(0, 2))
		equal(t, <-done, nil)
	})
	for name, frames := range map[string][]string{
		"the next stream lacks the partition": {assigned(1, 0)},
		"the next stream loses the partition": {assigned(0, 0), "revoked {partitions {topic: 't'}}"},
	} {
		script(t, "fails if "+name, func(t *testing.T, c *cluster) {
			co, done := interrupted(c)
			s := c.accept(frames...)
			equal(t, errors.Is(<-done, naru.ErrPartitionLost), true)
			s.send(batch(1, 5))
			co.poll(1, 5)
		})
	}
	script(t, "fails if another member has handled its records", func(t *testing.T, c *cluster) {
		co, s := c.newConsumer(), c.accept(assigned(0, 0), from("a"))
		co.poll(2, 0, 1)
		s.end(codes.Aborted)
		synctest.Wait()
		done := co.commit()
		c.accept(assigned(0, 3))
		equal(t, errors.Is(<-done, naru.ErrPartitionLost), true)
	})
	script(t, "fails after 30 seconds", func(t *testing.T, c *cluster) {
		_, done := interrupted(c)
		fails(t, <-done, "not confirmed within 30s")
	})
}

func TestSeek(t *testing.T) {
	script(t, "delivers finished records again, and none from before", func(t *testing.T, c *cluster) {
		co, s := c.newConsumer(), c.accept(assigned(0, 0), from("a"))
		co.poll(1, 0)
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		co.Commit(ctx)
		s.expect(processed(0, 1))
		s.expect("commit {}")
		co.poll(1, 1)
		done := co.seek(naru.FromEarliest())
		s.expect("seek {partition {topic: 't'} to {earliest {}}}")
		s.expect("commit {}")
		s.send(batch(0, 3), "committed {}", assigned(0, 0), committed(0, 1), from("a"))
		equal(t, len(done), 0)
		s.send("committed {}")
		equal(t, <-done, nil)
		co.poll(1, 0)
		done = co.commit()
		s.expect(processed(0, 1))
		equal(t, len(done), 0)
	})
	script(t, "waits for the partition, and survives its stream", func(t *testing.T, c *cluster) {
		done := c.newConsumer().seek(naru.FromLatest())
		s := c.accept(assigned(0, 0))
		s.expect("seek {partition {topic: 't'} to {latest {}}}")
		s.send(assigned(0, 9))
		s.end(codes.Unavailable)
		s = c.accept(assigned(0, 0))
		s.expect("seek {partition {topic: 't'} to {offset: 9}}")
		s.send(assigned(0, 9), "committed {}")
		equal(t, <-done, nil)
	})
	script(t, "leaves the records of other partitions outstanding", func(t *testing.T, c *cluster) {
		co, s := c.newConsumer(), c.accept(assigned(0, 0), assigned(1, 5), batch(0, 0), batch(1, 5))
		co.poll(2, 0, 5)
		done := co.seek(naru.FromOffset(0))
		s.expect("seek {partition {topic: 't'} to {offset: 0}}")
		s.expect("commit {}")
		s.send(assigned(0, 0), "committed {}")
		equal(t, <-done, nil)
		_, err := co.Poll(t.Context(), 1, 0)
		fails(t, err, "needs a Commit or Seek")
		co.commit()
		s.expect(processed(1, 6))
	})
	script(t, "fails for the partition of another member", func(t *testing.T, c *cluster) {
		co := c.newConsumer()
		done, s := co.seek(naru.FromEarliest()), c.accept(assigned(1, 0))
		s.keepAlive(30 * time.Second)
		fails(t, <-done, "t/0 is not assigned")
		fails(t, <-co.seek(naru.FromOffset(logEnd+1)), "must be <= 100, got 101")
		fails(t, <-co.seek(naru.FromOffset(-1)), "must be an offset or a time >= 0")
	})
}

func TestConsumeBatches(t *testing.T) {
	script(t, "finishes a batch as a whole, or not at all", func(t *testing.T, c *cluster) {
		var batches [][]int64
		failure := errors.New("the insert has failed")
		done := background(func() error {
			return c.ConsumeBatches(t.Context(), "g", []string{"t"}, 2, time.Second,
				func(_ context.Context, records []naru.Record) error {
					batches = append(batches, offsetsOf(records))
					clear(records)
					if len(batches) == 2 {
						return failure
					}
					return nil
				})
		})
		s := c.accept("idle {}")
		s.keepAlive(5 * time.Second)
		s.send(batch(0, 1, 2, 3))
		s.expect(processed(0, 3))
		s.confirmAndEnd(0, 3)
		equal(t, <-done, failure)
		equal(t, batches, [][]int64{{1, 2}, {3}})
		equal(t, c.log.String(), "")
	})
}
