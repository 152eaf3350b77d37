package naru_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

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
	} {
		_, err := naru.NewClient(cfg)
		fails(t, err, want)
	}
}
