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
	"google.golang.org/protobuf/proto"

	"naru.dev/naru"
	"naru.dev/naru/narupb"
)

// lifetime returns how much longer the client waits on a silent stream.
func (s *stream) lifetime() time.Duration {
	start := time.Now()
	<-s.Context().Done()
	return time.Since(start)
}

func TestFailover(t *testing.T) {
	for name, read := range map[string]func(*cluster) *reader{
		"Consume": (*cluster).consume,
		"Tail":    func(c *cluster) *reader { return c.tail() },
		"Work":    func(c *cluster) *reader { return c.work() },
	} {
		script(t, name+" replaces a silent connection", func(t *testing.T, c *cluster) {
			read(c)
			equal(t, c.accept().lifetime(), 3*time.Second)
			equal(t, c.accept().lifetime(), 4500*time.Millisecond)
			s := c.accept("")
			for range 3 {
				time.Sleep(3 * time.Second)
				s.send("")
			}
			equal(t, s.lifetime(), 8*time.Second)
			c.accept()
			equal(t, c.dials.Load(), 4)
		})
		script(t, name+" outlives an outage, but not a rejection", func(t *testing.T, c *cluster) {
			r, s := read(c), c.accept("")
			c.down.Store(true)
			s.end(codes.OK)
			time.Sleep(5 * time.Minute)
			c.down.Store(false)
			c.accept().end(codes.NotFound)
			equal(t, status.Code(<-r.done), codes.NotFound)
			warnings := strings.Count(c.log.String(), "retrying")
			equal(t, warnings >= 50 && warnings <= 61, true)
		})
	}
	cfg := naru.Config{Addresses: []string{"10.0.0.1:9192", "10.0.0.2:9192"}}
	scriptWith(t, "a failure moves new streams, and no others", cfg, func(t *testing.T, c *cluster) {
		r, healthy := c.tail(), c.accept("")
		c.produce("a")
		s := c.accept()
		equal(t, s.header(":authority"), healthy.header(":authority"))
		s.end(codes.Unavailable)
		equal(t, c.accept().acknowledge().header(":authority") == s.header(":authority"), false)
		healthy.send(batch(0, 1))
		r.finish(1, nil)
	})
}

func TestHealth(t *testing.T) {
	const noQuorum = "the metadata quorum has no leader"
	script(t, "a cluster that responds only to health checks is no wrong address", func(t *testing.T, c *cluster) {
		c.health.Store(proto.String(noQuorum))
		start := time.Now()
		_, err := c.Produce(t.Context(), naru.Record{Topic: "t"})
		fails(t, err, "gave up after 1m40s: "+noQuorum)
		equal(t, time.Since(start), 100*time.Second)
		equal(t, strings.Contains(c.log.String(), noQuorum), true)
	})
	script(t, "a proxy's error is no contact", func(t *testing.T, c *cluster) {
		fails(t, <-c.consume().done, "cannot reach a broker")
	})
	script(t, "checks once per log interval", func(t *testing.T, c *cluster) {
		c.health.Store(new(string))
		c.tail()
		for start := time.Now(); time.Since(start) < 9*time.Second; {
			c.accept().end(codes.Unavailable)
		}
		equal(t, c.checks.Load(), 2)
	})
}

func TestAdmin(t *testing.T) {
	topic := naru.Topic{Name: "t", Partitions: 3, ReplicationFactor: 2, Configs: map[string]string{"a": "b"}}
	create := func(c *cluster) chan error {
		return background(func() error { return c.CreateTopic(c.t.Context(), topic) })
	}
	script(t, "CreateTopic reports a topic that existed", func(t *testing.T, c *cluster) {
		c.down.Store(true)
		done := create(c)
		time.Sleep(time.Second)
		c.down.Store(false)
		s := c.accept()
		s.match(s.first, "name: 't' partitions: 3 replication_factor: 2 configs {key: 'a' value: 'b'}")
		s.end(codes.AlreadyExists)
		equal(t, errors.Is(<-done, naru.ErrTopicExists), true)
	})
	script(t, "CreateTopic accepts the topic of a lost attempt", func(t *testing.T, c *cluster) {
		done := create(c)
		c.accept()
		c.accept().end(codes.AlreadyExists)
		equal(t, <-done, nil)
	})
	script(t, "CreateTopic gives up after a minute", func(t *testing.T, c *cluster) {
		c.health.Store(new(string))
		fails(t, <-create(c), "gave up after 1m0s")
	})
	script(t, "Lag waits for the leaders", func(t *testing.T, c *cluster) {
		var lags []naru.PartitionLag
		done := background(func() (err error) {
			lags, err = c.Lag(t.Context(), "g")
			return err
		})
		c.accept("offsets {topic: 't' offset: 3}").end(codes.OK)
		c.accept(`offsets {topic: 't' offset: 3 end_offset: 5 lag: 2}
			offsets {topic: 't' partition: 1 end_offset: 0 lag: 0}`).end(codes.OK)
		equal(t, <-done, nil)
		equal(t, lags, []naru.PartitionLag{
			{Topic: "t", CommittedOffset: 3, EndOffset: 5, Lag: 2},
			{Topic: "t", Partition: 1, CommittedOffset: -1},
		})
	})
}

func TestLogin(t *testing.T) {
	tokens := 0
	cfg := naru.Config{Token: func(context.Context) (string, error) {
		if tokens++; tokens == 2 {
			return "", context.DeadlineExceeded
		}
		return fmt.Sprint(tokens), nil
	}}
	t.Setenv("NARU_GRPC", "10.0.0.1:9192, 10.0.0.2:9192")
	t.Setenv("NARU_GRPC_USERNAME", "ada")
	t.Setenv("NARU_GRPC_PASSWORD", "secret")
	scriptWith(t, "replaces an expired token once", cfg, func(t *testing.T, c *cluster) {
		r := c.tail()
		c.accept("").end(codes.Unauthenticated)
		s := c.accept()
		equal(t, s.header("authorization"), "Bearer 3")
		s.end(codes.Unauthenticated)
		equal(t, status.Code(<-r.done), codes.Unauthenticated)
	})
	scriptWith(t, "Dial uses the login of the environment", naru.Config{}, func(t *testing.T, c *cluster) {
		conn, err := c.Dial()
		equal(t, err, nil)
		defer conn.Close()
		go narupb.NewMetadataServiceClient(conn).ListTopics(t.Context(), &narupb.ListTopicsRequest{})
		s := c.accept()
		equal(t, s.header(":authority"), "10.0.0.1:9192")
		equal(t, s.header("authorization"), "Basic YWRhOnNlY3JldA==")
	})
}

func TestNewClientRejectsInvalidSettings(t *testing.T) {
	t.Setenv("NARU_GRPC_CA", "go.mod")
	for want, cfg := range map[string]naru.Config{
		"must be host:port":           {Addresses: []string{"http://broker:9192"}},
		"a username and a password":   {Addresses: []string{"broker:9192"}, Username: "ada"},
		"must name a PEM certificate": {},
		`or empty, got "brotli"`:      {Addresses: []string{"broker:9192"}, Compression: "brotli"},
	} {
		_, err := naru.NewClient(cfg)
		fails(t, err, want)
	}
}
