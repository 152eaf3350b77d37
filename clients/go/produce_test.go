package naru_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"naru.dev/naru"
	"naru.dev/naru/narupb"
)

type result struct {
	naru.Metadata
	err error
}

// produce buffers a record. The result is set after a flush.
func (c *cluster) produce(value string, opts ...naru.ProduceOption) *result {
	r := new(result)
	done := func(m naru.Metadata, err error) { *r = result{m, err} }
	record := naru.Record{Topic: "t", Value: []byte(value)}
	equal(c.t, c.ProduceAsync(c.t.Context(), record, done, opts...), nil)
	synctest.Wait()
	return r
}

func (r *result) unknown() bool { return errors.Is(r.err, naru.ErrOutcomeUnknown) }

func (s *stream) request() *narupb.ProduceRequest { return s.first.(*narupb.ProduceRequest) }

func (s *stream) acknowledge() *stream {
	s.send(strings.Repeat("records {offset: 7}", len(s.request().Records)))
	return s
}

func (s *stream) matchRequest(want string) {
	s.t.Helper()
	s.match(s.first, fmt.Sprintf("topic: 't' idempotency_key: %q %s", s.request().IdempotencyKey, want))
}

func TestBatching(t *testing.T) {
	script(t, "copies a record, and keeps null apart from empty", func(t *testing.T, c *cluster) {
		c.produce("first")
		r := naru.Record{Topic: "t", Key: []byte{}, Time: time.UnixMilli(5)}
		r.Headers = []naru.Header{{Name: "h", Value: []byte("a")}}
		equal(t, c.ProduceAsync(t.Context(), r, nil), nil)
		r.Headers[0].Value[0] = 'b'
		c.accept().acknowledge()
		c.accept().acknowledge().matchRequest("records {key: '' timestamp_ms: 5 headers {name: 'h' value: 'a'}}")
	})
	cfg := naru.Config{Addresses: []string{"10.0.0.1:9192"}, Compression: "zstd"}
	scriptWith(t, "asks for compression", cfg, func(t *testing.T, c *cluster) {
		c.produce("a")
		c.accept().acknowledge().matchRequest("compression: COMPRESSION_ZSTD records {value: 'a'}")
	})
	script(t, "batches in order behind the request in flight", func(t *testing.T, c *cluster) {
		c.produce("a")
		c.produce("b")
		c.produce("c")
		c.produce("d", naru.ToPartition(0))
		c.produce("e", naru.ToPartition(0))
		c.accept().end(codes.Unavailable)
		a, b, d := c.accept().acknowledge(), c.accept().acknowledge(), c.accept().acknowledge()
		a.matchRequest("records {value: 'a'}")
		b.matchRequest("records {value: 'b'} records {value: 'c'}")
		d.matchRequest("partition: 0 records {value: 'd'} records {value: 'e'}")
		equal(t, a.request().IdempotencyKey == b.request().IdempotencyKey, false)
	})
	script(t, "batches alternating partitions", func(t *testing.T, c *cluster) {
		for i, value := range []string{"first", "a", "b", "c"} {
			c.produce(value, naru.ToPartition(i%2))
		}
		c.accept().acknowledge()
		c.accept().acknowledge().matchRequest("partition: 1 records {value: 'a'} records {value: 'c'}")
		c.accept().acknowledge().matchRequest("partition: 0 records {value: 'b'}")
	})
	script(t, "halves the records that are too large together", func(t *testing.T, c *cluster) {
		c.produce("first")
		a, _, b := c.produce("a"), c.produce("fits"), c.produce("b")
		c.accept().acknowledge()
		c.accept(`records [{offset: -1}, {partition: 1}, {offset: -1}]
			errors {reason: 'MESSAGE_TOO_LARGE'}`).end(codes.InvalidArgument)
		c.accept().acknowledge().matchRequest("partition: 0 records {value: 'a'}")
		c.accept().acknowledge().matchRequest("partition: 0 records {value: 'b'}")
		equal(t, errors.Join(c.Flush(t.Context()), a.err, b.err), nil)
	})
	script(t, "keeps requests within the broker's limits", func(t *testing.T, c *cluster) {
		for _, size := range []int{0, 200} {
			for range 70_000 {
				c.ProduceAsync(t.Context(), naru.Record{Topic: "t", Value: make([]byte, size)}, nil)
			}
			for left := 70_000; left > 0; {
				request := c.accept().acknowledge().request()
				equal(t, 3*len(request.Records) < 100_000 && proto.Size(request) < 1<<20, true)
				left -= len(request.Records)
			}
		}
	})
	script(t, "blocks while the buffer is full", func(t *testing.T, c *cluster) {
		for range 32 {
			c.produce(strings.Repeat("x", 1<<20))
		}
		done := background(func() error { return c.ProduceAsync(t.Context(), naru.Record{Topic: "t"}, nil) })
		s := c.accept()
		equal(t, len(done), 0)
		s.acknowledge()
		equal(t, <-done, nil)
		c.accept().end(codes.NotFound)
	})
	script(t, "Close waits, and reports a failure without a callback", func(t *testing.T, c *cluster) {
		equal(t, c.ProduceAsync(t.Context(), naru.Record{Topic: "t"}, nil), nil)
		closed := background(c.Close)
		synctest.Wait()
		equal(t, c.ProduceAsync(t.Context(), naru.Record{Topic: "t"}, nil), naru.ErrClosed)
		c.accept().end(codes.Unavailable)
		c.accept().end(codes.PermissionDenied)
		equal(t, status.Code(<-closed), codes.PermissionDenied)
	})
}

func TestHeaders(t *testing.T) {
	script(t, "keeps a request below the limit of elements", func(t *testing.T, c *cluster) {
		for range 400 {
			c.ProduceAsync(t.Context(), naru.Record{Topic: "t", Headers: make([]naru.Header, 100)}, nil)
		}
		for count := 0; count < 400; {
			size := len(c.accept().acknowledge().request().Records)
			equal(t, size*3*(1+100) < 100_000, true)
			count += size
		}
	})
}

func TestPipelining(t *testing.T) {
	large := strings.Repeat("x", 512<<10)
	// measure lets the client see a round trip of 60 ms.
	measure := func(c *cluster) {
		c.produce("first")
		s := c.accept()
		time.Sleep(60 * time.Millisecond)
		s.acknowledge()
	}
	script(t, "keeps 16 full batches in flight on one stream", func(t *testing.T, c *cluster) {
		for range 18 {
			c.produce(large)
		}
		c.accept().acknowledge()
		first := c.accept()
		for range 15 {
			equal(t, c.accept().ServerStream == first.ServerStream, true)
		}
		equal(t, c.isQuiet(500*time.Millisecond), true)
		first.acknowledge()
		c.accept()
	})
	script(t, "does not wait for a distant broker", func(t *testing.T, c *cluster) {
		measure(c)
		start := time.Now()
		c.produce("a")
		c.produce("b")
		c.produce("c")
		c.accept().matchRequest("records {value: 'a'}")
		c.accept().matchRequest("records {value: 'b'} records {value: 'c'}")
		equal(t, time.Since(start), 5*time.Millisecond)
	})
	script(t, "collects records for a busy broker", func(t *testing.T, c *cluster) {
		measure(c)
		c.produce("a")
		s := c.accept()
		time.Sleep(75 * time.Millisecond)
		c.produce("b")
		equal(t, c.isQuiet(500*time.Millisecond), true)
		c.produce("c")
		s.acknowledge()
		c.accept().acknowledge().matchRequest("records {value: 'b'} records {value: 'c'}")
	})
	script(t, "sends the parts of a rejected batch before later batches", func(t *testing.T, c *cluster) {
		measure(c)
		c.produce("z")
		z := c.accept()
		c.produce("bad")
		c.produce("a")
		rejected := c.accept()
		behind := c.produce("b")
		unstarted := c.accept()
		z.acknowledge()
		rejected.send(`records [{offset: -1}, {offset: -1}]
			errors {reason: 'INVALID_RECORD' record_errors {index: 0}}`)
		rejected.end(codes.InvalidArgument)
		c.accept().acknowledge().matchRequest("partition: 0 records {value: 'a'}")
		c.accept().acknowledge().matchRequest("records {value: 'b'}")
		unstarted.matchRequest("records {value: 'b'}")
		equal(t, *behind, result{Metadata: naru.Metadata{Offset: 7}})
	})
	script(t, "keeps its stream between writes that are close", func(t *testing.T, c *cluster) {
		c.produce("a")
		first := c.accept().acknowledge()
		time.Sleep(99 * time.Millisecond)
		c.produce("b")
		equal(t, c.accept().acknowledge().ServerStream == first.ServerStream, true)
	})
	script(t, "does not wait for the end of an idle stream", func(t *testing.T, c *cluster) {
		c.produce("a")
		idle := c.accept().acknowledge()
		time.Sleep(time.Second)
		start := time.Now()
		c.produce("b")
		equal(t, c.accept().acknowledge().ServerStream == idle.ServerStream, false)
		equal(t, time.Since(start), 0)
	})
	script(t, "retries after a response that matches no request", func(t *testing.T, c *cluster) {
		r := c.produce("a")
		c.accept("records [{offset: 1}, {offset: 2}]")
		c.accept().acknowledge()
		equal(t, *r, result{Metadata: naru.Metadata{Offset: 7}})
	})
}

func TestProduceFailures(t *testing.T) {
	script(t, "rejects a record that no retry could send", func(t *testing.T, c *cluster) {
		_, err := c.Produce(t.Context(), naru.Record{Topic: "t", Value: make([]byte, 16<<20)})
		fails(t, err, "record must be <=")
		_, err = c.Produce(t.Context(), naru.Record{Topic: "t", Headers: []naru.Header{{Name: "\xff"}}})
		fails(t, err, "must be UTF-8")
	})
	script(t, "retries a request unchanged", func(t *testing.T, c *cluster) {
		r := c.produce("a")
		silent := c.accept()
		for _, code := range []codes.Code{
			codes.Unavailable, codes.DeadlineExceeded, codes.ResourceExhausted, codes.Aborted,
			codes.Internal, codes.Unknown, codes.Canceled, codes.OK,
		} {
			s := c.accept()
			equal(t, proto.Equal(s.first, silent.first), true)
			if code == codes.Unavailable {
				s.send("records {offset: -1} errors {is_retriable: true}")
			}
			s.end(code)
		}
		c.accept().acknowledge()
		equal(t, *r, result{Metadata: naru.Metadata{Offset: 7}})
	})
	script(t, "writes the records behind a rejected one", func(t *testing.T, c *cluster) {
		c.produce("first")
		written, rejected := c.produce("a"), c.produce("b")
		c.accept().acknowledge()
		behind := c.produce("c")
		c.accept(`records {offset: 3} records {partition: 1 offset: -1}
			errors {partition: 1 reason: 'INVALID_RECORD'}`).end(codes.InvalidArgument)
		equal(t, *written, result{Metadata: naru.Metadata{Offset: 3}})
		fails(t, rejected.err, "partition 1: INVALID_RECORD")
		equal(t, rejected.unknown(), false)
		c.accept().acknowledge().matchRequest("records {value: 'c'}")
		equal(t, behind.err, nil)
	})
	script(t, "keeps the key of a lost attempt until a part is written", func(t *testing.T, c *cluster) {
		c.produce("first")
		bad, _, _ := c.produce("bad"), c.produce("a"), c.produce("b")
		c.accept().acknowledge()
		lost := c.accept()
		lost.end(codes.Unavailable)
		c.accept(`records [{offset: -1}, {offset: -1}, {offset: -1}]
			errors {reason: 'INVALID_RECORD' record_errors {index: 0}}`).end(codes.InvalidArgument)
		c.accept(`records [{offset: -1}, {offset: -1}]
			errors {reason: 'MESSAGE_TOO_LARGE'}`).end(codes.InvalidArgument)
		a, b := c.accept().acknowledge(), c.accept().acknowledge()
		a.matchRequest("partition: 0 is_replacement: true records {value: 'a'}")
		b.matchRequest("partition: 0 records {value: 'b'}")
		equal(t, a.request().IdempotencyKey, lost.request().IdempotencyKey)
		equal(t, b.request().IdempotencyKey == lost.request().IdempotencyKey, false)
		fails(t, bad.err, "INVALID_RECORD")
		equal(t, bad.unknown(), false)
	})
	script(t, "gives a part its own key if only an earlier part is in doubt", func(t *testing.T, c *cluster) {
		c.produce("first")
		inDoubt, valid := c.produce("a"), c.produce("b")
		c.accept().acknowledge()
		c.accept(`records [{offset: -1}, {offset: -1}]
			errors {reason: 'MESSAGE_TOO_LARGE'}`).end(codes.InvalidArgument)
		lost := c.accept()
		lost.end(codes.Unavailable)
		c.accept(`records {offset: -1} errors {reason: 'MESSAGE_TOO_LARGE'}`).end(codes.InvalidArgument)
		b := c.accept().acknowledge()
		b.matchRequest("partition: 0 records {value: 'b'}")
		equal(t, b.request().IdempotencyKey == lost.request().IdempotencyKey, false)
		equal(t, valid.err, nil)
		equal(t, inDoubt.unknown(), true)
	})
	script(t, "does not call a record unwritten that a revocation has cut off", func(t *testing.T, c *cluster) {
		c.produce("first")
		cutOff := c.produce("a")
		c.accept().acknowledge()
		c.accept().end(codes.PermissionDenied)
		c.accept().end(codes.PermissionDenied)
		equal(t, cutOff.unknown(), true)
	})
	script(t, "asks once for a missing partition", func(t *testing.T, c *cluster) {
		c.produce("a", naru.ToPartition(9))
		_, last := c.produce("b"), c.produce("c", naru.ToPartition(9))
		c.accept(`records {partition: 9 offset: -1}
			errors {partition: 9 reason: 'UNKNOWN_TOPIC_OR_PARTITION'}`).end(codes.NotFound)
		c.accept().acknowledge().matchRequest("records {value: 'b'}")
		fails(t, last.err, "UNKNOWN_TOPIC_OR_PARTITION")
	})
	script(t, "remembers what earlier attempts have written", func(t *testing.T, c *cluster) {
		c.produce("first")
		written, uncertain := c.produce("a"), c.produce("b")
		c.accept().acknowledge()
		c.accept(`records {offset: 3} records {partition: 1 offset: -1}
			errors {partition: 1 is_retriable: true is_outcome_unknown: true}`).end(codes.Unavailable)
		c.accept().end(codes.PermissionDenied)
		equal(t, *written, result{Metadata: naru.Metadata{Offset: 3}})
		equal(t, uncertain.unknown(), true)
		equal(t, status.Code(uncertain.err), codes.PermissionDenied)
	})
	script(t, "gives up before the idempotency key expires", func(t *testing.T, c *cluster) {
		c.produce("first")
		c.accept().acknowledge()
		start, sent, behind := time.Now(), c.produce("a"), c.produce("b", naru.ToPartition(0))
		equal(t, c.Flush(t.Context()), nil)
		equal(t, time.Since(start), 100*time.Second)
		fails(t, sent.err, "does not respond")
		equal(t, []bool{sent.unknown(), behind.unknown()}, []bool{true, false})
	})
	script(t, "an abandoned wait has an unknown outcome", func(t *testing.T, c *cluster) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := c.Produce(ctx, naru.Record{Topic: "t"})
		equal(t, errors.Is(err, context.DeadlineExceeded) && errors.Is(err, naru.ErrOutcomeUnknown), true)
	})
	script(t, "reports why it has never reached a broker", func(t *testing.T, c *cluster) {
		c.down.Store(true)
		start := time.Now()
		_, err := c.Produce(t.Context(), naru.Record{Topic: "t"})
		fails(t, err, "closed pipe")
		equal(t, errors.Is(err, naru.ErrOutcomeUnknown), false)
		equal(t, time.Since(start).Truncate(time.Second), 10*time.Second)
	})
}
