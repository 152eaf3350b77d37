package naru_test

import (
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	"naru.dev/naru"
	"naru.dev/naru/narupb"
)

func TestResumeConsume(t *testing.T) {
	script(t, "repeats neither finished nor running records", func(t *testing.T, c *cluster) {
		r, s := c.consume(), c.accept(from("a"))
		r.finish(0, nil)
		s.send()
		s.end(codes.Unavailable)
		s = c.accept(assigned(0, 0), from("a"))
		r.finish(1, nil)
		s.expect(processed(0, 2))
		r.finish(2, nil)
	})
	for name, test := range map[string]struct{ before, frame, after string }{
		"of another origin": {"a", "idle {}", "b"},
		"without an origin": {"", "idle {}", ""},
		"after a reset":     {"a", "auto_committed {offsets {topic: 't' offset: 1}}", "a"},
	} {
		script(t, "skips no records "+name, func(t *testing.T, c *cluster) {
			r, s := c.consume(), c.accept(from(test.before))
			r.finish(0, nil)
			s.send(test.frame)
			s.end(codes.Unavailable)
			c.accept(assigned(0, 0), from(test.after))
			for _, offset := range []int64{1, 0, 1, 2} {
				r.finish(offset, nil)
			}
		})
	}
	for code, hung := range map[codes.Code]time.Duration{codes.Aborted: 0, codes.Internal: 5 * time.Minute} {
		script(t, "does not rejoin while it hangs, after "+code.String(), func(t *testing.T, c *cluster) {
			r, s := c.consume(), c.accept(from("a"))
			s.keepAlive(hung)
			s.end(code)
			equal(t, c.isQuiet(time.Minute), true)
			r.finish(0, nil)
			c.accept(assigned(0, 0), from("a")).expect(processed(0, 1))
		})
	}
}

func TestResumeWork(t *testing.T) {
	reopen := func(c *cluster, s *stream, resumed ...string) *stream {
		s.end(codes.Unavailable)
		s = c.accept()
		equal(c.t, s.first.(*narupb.ReceiveRequest).GetStart().ResumedRecordIds, resumed)
		return s
	}
	script(t, "resumes a job until its outcome is confirmed", func(t *testing.T, c *cluster) {
		r := c.work()
		s := reopen(c, c.accept(job(7, "a")), "a")
		r.finish(0, nil)
		for range 2 {
			s = reopen(c, s, "a")
			s.send("started {resumed_count: 1}")
			s.expect(ack(1, "ACCEPT", ""))
		}
		s.send("acknowledged {confirmed_ids: 1}")
		reopen(c, s)
	})
	script(t, "does not start a running job again", func(t *testing.T, c *cluster) {
		r := c.work(naru.Concurrency(2))
		s := reopen(c, c.accept(job(7, "a")), "a")
		s.send("started {}", job(1, "a"))
		r.finish(0, nil)
		s.expect(ack(1, "ACCEPT", ""))
		equal(t, len(r.records), 0)
	})
	script(t, "starts another record at the offset of a running job", func(t *testing.T, c *cluster) {
		r := c.work(naru.Concurrency(2))
		c.accept(job(1, "a"), job(2, "b"))
		equal(t, len(r.records), 2)
	})
	script(t, "retries an overdue job, and does not resume it", func(t *testing.T, c *cluster) {
		r := c.work(naru.Concurrency(2), naru.ProcessingTimeout(time.Second))
		s := c.accept(job(1, "a"))
		time.Sleep(time.Second)
		s.send(job(2, "a"))
		equal(t, len(r.records), 2)
		reopen(c, s, "a")
	})
}
