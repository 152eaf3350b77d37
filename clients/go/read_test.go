package naru_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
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
			case <-c.over:
				return errors.New("the test is over")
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

func committed(partition, offset int) string {
	return strings.Replace(processed(partition, offset), "processed", "auto_committed", 1)
}

func assigned(partition, offset int) string {
	return fmt.Sprintf("assigned {partitions {topic: 't' partition: %d offset: %d}}", partition, offset)
}

// from returns the offsets 0 to 2 of partition 0, with an origin.
func from(origin string) string {
	return strings.Replace(batch(0, 0, 1, 2), "{", "{origin: '"+origin+"' ", 1)
}

func job(id int, recordID string) string {
	return fmt.Sprintf("batch {deliveries {id: %d record_id: %q record {}}}", id, recordID)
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
	script(t, "reports quick batches together, within 100 ms", func(t *testing.T, c *cluster) {
		r := c.read(func(ctx context.Context, handle naru.Handler) error {
			return c.ConsumeBatches(ctx, "g", []string{"t"}, 1, 0,
				func(ctx context.Context, records []naru.Record) error { return handle(ctx, records[0]) })
		})
		large := strings.Replace(batch(0, 6), "offset", "value: '"+strings.Repeat("x", 512<<10)+"' offset", 1)
		s, start := c.accept(batch(0, 1, 2, 3, 4, 5), large, batch(0, 7, 8, 9, 10)), time.Now()
		finish := func(after time.Duration, offsets ...int64) {
			t.Helper()
			for _, offset := range offsets {
				r.finish(offset, nil)
			}
			s.expect(processed(0, int(slices.Max(offsets))+1))
			equal(t, time.Since(start), after)
		}
		finish(0, 1)
		finish(100*time.Millisecond, 2, 3, 4) // while the next handler hangs
		finish(100*time.Millisecond, 5, 6)    // to refill the window
		finish(100*time.Millisecond, 7, 8, 9, 10)
		s.send(batch(0, 11, 12, 13))
		r.finish(11, nil)
		s.send("revoking {partitions {topic: 't'}}")
		s.expect(processed(0, 12))
		finish(100*time.Millisecond, 12)
		s.expect("released {partitions {topic: 't'}}")
	})
	script(t, "replaces a stream that sends a malformed index", func(t *testing.T, c *cluster) {
		r := c.consume()
		c.accept("batch {packed {index: 'short'}}")
		c.accept(`batch {packed {base_offset: 4 data: '\0' index: '` + strings.Repeat(`\0`, 32) + "'}}")
		r.finish(4, nil)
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
			"' credit_records: 100000 isolation_level: ISOLATION_LEVEL_READ_COMMITTED"+
			" record_format: RECORD_FORMAT_PACKED}")
		r.finish(2, nil)
		s.expect(processed(0, 3))
	})
	unavailable := status.Error(codes.Unavailable, "of another service")
	script(t, "commits and leaves when the handler fails", func(t *testing.T, c *cluster) {
		r, s := c.consume(), c.accept(batch(0, 1, 2, 3))
		r.finish(1, nil)
		r.finish(2, unavailable)
		s.expect(processed(0, 2))
		s.confirmAndEnd(0, 2)
		equal(t, <-r.done, unavailable)
	})
}

// confirmAndEnd plays the broker's part in the exit of a consumer.
func (s *stream) confirmAndEnd(partition, offset int) {
	s.t.Helper()
	s.expect("commit {}")
	s.send(committed(partition, offset), "committed {}")
	s.expectHalfClose()
	s.end(codes.OK)
}

func TestPlannedStop(t *testing.T) {
	for name, stop := range map[string]struct {
		cause func(*cluster, *reader)
		want  error
	}{
		"the context ends":  {func(_ *cluster, r *reader) { r.cancel() }, nil},
		"the client closes": {func(c *cluster, _ *reader) { go c.Close() }, naru.ErrClosed},
	} {
		script(t, "Consume commits its running record when "+name, func(t *testing.T, c *cluster) {
			r, s := c.consume(), c.accept(batch(0, 1, 2, 3))
			stop.cause(c, r)
			s.keepAlive(time.Minute)
			r.finish(1, nil)
			s.expect(processed(0, 2))
			equal(t, len(r.done), 0)
			s.confirmAndEnd(0, 2)
			equal(t, <-r.done, stop.want)
			equal(t, c.log.String(), "")
		})
		script(t, "Consume stops waiting for records when "+name, func(t *testing.T, c *cluster) {
			r, s := c.consume(), c.accept("idle {}")
			stop.cause(c, r)
			s.expectHalfClose()
			s.end(codes.OK)
			equal(t, <-r.done, stop.want)
		})
		script(t, "Consume commits on another stream when "+name, func(t *testing.T, c *cluster) {
			r, s := c.consume(), c.accept(from("a"))
			stop.cause(c, r)
			s.send()
			s.end(codes.Unavailable)
			r.finish(0, nil)
			s = c.accept(assigned(0, 0), from("a"))
			s.expect(processed(0, 1))
			s.confirmAndEnd(0, 1)
			equal(t, <-r.done, stop.want)
			equal(t, len(r.records), 0)
		})
		script(t, "Work acknowledges on another stream when "+name, func(t *testing.T, c *cluster) {
			r, s := c.work(), c.accept(job(7, "a"))
			stop.cause(c, r)
			s.expect("drain {}")
			s.keepAlive(time.Minute)
			s.end(codes.Unavailable)
			s = c.accept("started {resumed_count: 1}")
			s.expect("drain {}")
			s.send("drained {}")
			r.finish(0, nil)
			s.expect(ack(1, "ACCEPT", ""))
			s.end(codes.Unavailable)
			s = c.accept("started {resumed_count: 1}")
			s.expect("drain {}")
			s.expect(ack(1, "ACCEPT", ""))
			s.send("drained {}", "acknowledged {confirmed_ids: 1}")
			s.expectHalfClose()
			s.end(codes.OK)
			equal(t, <-r.done, stop.want)
		})
	}
	for name, test := range map[string]struct {
		read  func(*cluster) *reader
		frame string
	}{
		"Consume": {(*cluster).consume, from("a")},
		"Work":    {func(c *cluster) *reader { return c.work() }, job(1, "a")},
	} {
		script(t, name+" gives up ten seconds after its last handler", func(t *testing.T, c *cluster) {
			r, s := test.read(c), c.accept(test.frame)
			r.cancel()
			c.down.Store(true)
			s.end(codes.Unavailable)
			time.Sleep(time.Minute)
			start := time.Now()
			r.finish(0, nil)
			equal(t, <-r.done, nil)
			equal(t, time.Since(start), 10*time.Second)
			equal(t, strings.Contains(c.log.String(), "may be delivered again"), true)
		})
		script(t, "a handler of "+name+" may produce while the client closes", func(t *testing.T, c *cluster) {
			test.read(c)
			c.accept(test.frame)
			closed := background(c.Close)
			synctest.Wait()
			written := c.produce("a")
			c.accept().acknowledge()
			equal(t, *written, result{Metadata: naru.Metadata{Offset: 7}})
			equal(t, len(closed), 0)
		})
	}
}

func TestTail(t *testing.T) {
	script(t, "resumes at the cursor, with its options", func(t *testing.T, c *cluster) {
		r := c.tail(naru.FromTime(time.UnixMilli(5)), naru.ReadUncommitted(), naru.UntilEnd())
		c.accept("cursor: 'a'", "cursor: 'b,c'", "cursor_updates {index: 1 item: 'd'}"+batch(0, 1, 2)).end(codes.Internal)
		r.finish(1, nil)
		r.finish(2, nil)
		s := c.accept()
		s.match(s.first, `topic: 't' cursor: 'b,d' position {timestamp_ms: 5} until_end: true
			isolation_level: ISOLATION_LEVEL_READ_UNCOMMITTED continue_at_gaps: true
			record_format: RECORD_FORMAT_PACKED incremental_cursor: true`)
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
		s.expect("acknowledge {delivery_ids: 2 type: ACKNOWLEDGE_TYPE_RELEASE retry_at_ms: 0}")
		r.finish(1, nil)
		s.expect(ack(1, "ACCEPT", ""))
		s.send("acknowledged {confirmed_ids: [1, 2]}")
		s.expectHalfClose()
		s.end(codes.OK)
		equal(t, <-r.done, nil)
		equal(t, len(r.records), 0)
	})
	script(t, "limits the wait for the end of its stream", func(t *testing.T, c *cluster) {
		r, s, start := c.work(), c.accept("started {}"), time.Now()
		r.cancel()
		s.expect("drain {}")
		s.send("drained {}")
		equal(t, <-r.done, nil)
		equal(t, time.Since(start), 5*time.Second)
		equal(t, strings.Contains(c.log.String(), "cannot leave"), true)
	})
}

func TestPrefetch(t *testing.T) {
	// run plays jobs one at a time, with a round trip of 10 ms, and returns each credit_records.
	run := func(r *reader, s *stream, jobs int, jobTime time.Duration) (credits []int32) {
		for id := 1; id <= jobs; id++ {
			s.send(delivery(id))
			time.Sleep(jobTime)
			r.finish(int64(id), nil)
			frame := &narupb.ReceiveRequest{}
			equal(s.t, s.receive(frame), nil)
			credits = append(credits, frame.GetAcknowledge().CreditRecords)
			time.Sleep(10 * time.Millisecond)
			s.send(fmt.Sprintf("acknowledged {confirmed_ids: %d}", id))
		}
		return credits
	}
	script(t, "grows to the jobs of two round trips", func(t *testing.T, c *cluster) {
		equal(t, run(c.work(), c.accept(), 6, 5*time.Millisecond), []int32{0, 3, 4, 5, 0, 0})
	})
	script(t, "fetches nothing ahead for slow jobs", func(t *testing.T, c *cluster) {
		equal(t, run(c.work(), c.accept(), 3, 21*time.Millisecond), []int32{0, 0, 0})
	})
	script(t, "gives back the jobs that wait behind a slow one", func(t *testing.T, c *cluster) {
		r, s := c.work(), c.accept()
		run(r, s, 3, 0)
		start := time.Now()
		s.send(delivery(4), delivery(5), delivery(6))
		s.expect(`acknowledge {delivery_ids: [5, 6] type: ACKNOWLEDGE_TYPE_RELEASE retry_at_ms: 0
			credit_records: 1}`)
		equal(t, time.Since(start), 100*time.Millisecond)
		r.finish(4, nil)
		s.expect(ack(4, "ACCEPT", ""))
		equal(t, len(r.records), 0)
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
