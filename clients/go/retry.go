package naru

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const (
	minBackoff  = 50 * time.Millisecond
	maxBackoff  = time.Second
	logInterval = 5 * time.Second

	requestTimeout      = 5 * time.Second
	firstContactTimeout = 10 * time.Second
	// A broker sends the first frame of a stream at once, and then one at least every 3 seconds.
	firstFrameTimeout = 3 * time.Second
	silenceTimeout    = 8 * time.Second
	leaveTimeout      = 5 * time.Second
	// How long a reader that stops tries to have its finished work confirmed.
	closeTimeout = 10 * time.Second
	// Traefik withholds the end of a stream until the client sends its next message.
	idleInterval = time.Second
	// What brokers assume if a stream has no processing_timeout.
	defaultProcessingTimeout = 5 * time.Minute

	// The HTTP/2 window covers a consumer's credit. To adapt it, grpc would send a ping for each
	// response, which the broker must respond to.
	streamWindowBytes = 8 << 20
	socketBufferBytes = 256 << 10
)

var (
	errSilent = status.Error(codes.DeadlineExceeded, "the broker does not respond")
	errEnded  = status.Error(codes.Unavailable, "the stream has ended")

	errMalformed = status.Error(codes.Internal, "the broker has sent a malformed frame")
)

// A conn is a connection to one address, which all attempts share until one of them fails. A retry
// thus never meets the same half-open socket, while healthy streams stay where they are.
type conn struct {
	*grpc.ClientConn
	users        int          // guarded by Client.mu
	minRoundTrip atomic.Int64 // of its produce requests, in nanoseconds; 0 if unknown
}

// observeRoundTrip may lose a concurrent sample, which the next one makes up for.
func (cn *conn) observeRoundTrip(d time.Duration) {
	if known := cn.minRoundTrip.Load(); known == 0 || int64(d) < known {
		cn.minRoundTrip.Store(max(int64(d), 1))
	}
}

func (c *Client) acquire() (*conn, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.current == nil {
		cc, err := c.dial("dns:///"+c.addresses[c.next],
			grpc.WithDefaultServiceConfig(`{"loadBalancingConfig":[{"round_robin":{}}]}`),
			grpc.WithDefaultCallOptions(grpc.ForceCodecV2(codec{})),
			grpc.WithStaticStreamWindowSize(streamWindowBytes),
			grpc.WithStaticConnWindowSize(2*streamWindowBytes),
			grpc.WithReadBufferSize(socketBufferBytes),
			grpc.WithWriteBufferSize(socketBufferBytes),
		)
		if err != nil {
			return nil, err
		}
		c.current, c.next = &conn{ClientConn: cc}, (c.next+1)%len(c.addresses)
	}
	c.current.users++
	return c.current, nil
}

func (c *Client) retain(cn *conn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	cn.users++
}

func (c *Client) release(cn *conn, failed bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if (failed || c.isClosed) && c.current == cn {
		c.current = nil
	}
	if cn.users--; cn.users == 0 && c.current != cn {
		cn.Close()
	}
}

// A call is an operation that outlives its streams, each of which is an attempt.
type call struct {
	client  *Client
	name    string        // for errors and logs
	timeout time.Duration // for the first frame of an attempt
	// Consecutive failures, and how many of them were timeouts.
	failures, timeouts atomic.Int64
	diagnosis          diagnosis
}

// gaveUp, as the cause of a context's end, makes retry return the error of its last attempt.
type gaveUp time.Duration

func (g gaveUp) Error() string { return fmt.Sprintf("gave up after %v", time.Duration(g)) }

// retry runs try until it succeeds, it fails for good, or ctx ends.
func (c *Client) retry(
	ctx context.Context, name string, timeout time.Duration, try func(*attempt) error,
) error {
	ctx, cancel := context.WithCancel(ctx) // ends the health checks
	defer cancel()
	call := &call{client: c, name: name, timeout: timeout}
	start, last := time.Now(), errSilent
	var logged time.Time
	for ctx.Err() == nil {
		cn, err := c.acquire()
		if err != nil {
			return fmt.Errorf("naru: %s: %w", name, err)
		}
		again, err := call.run(ctx, cn, try)
		if err == nil {
			return nil
		}
		if ctx.Err() != nil {
			break
		}
		if !again {
			return fmt.Errorf("naru: %s: %w", name, err)
		}
		last = err
		failures := call.failures.Add(1)
		triedAll := failures >= int64(len(c.addresses))
		if !c.reached.Load() && triedAll && time.Since(start) >= firstContactTimeout {
			if call.diagnosis.running.Wait(); !c.reached.Load() && ctx.Err() == nil {
				return fmt.Errorf("naru: %s: cannot reach a broker at %v: %w", name, c.addresses, err)
			}
		}
		if time.Since(logged) >= logInterval {
			logged = time.Now()
			c.logger.Warn("naru: retrying",
				"call", name, "target", cn.Target(), "error", call.diagnosis.explain(err))
		}
		backoff := min(minBackoff<<min(failures, 10), maxBackoff)
		select {
		case <-time.After(backoff/2 + rand.N(backoff/2)):
		case <-ctx.Done():
		}
	}
	if limit, ok := context.Cause(ctx).(gaveUp); ok {
		return fmt.Errorf("naru: %s: %v: %w", name, limit, call.diagnosis.explain(last))
	}
	return context.Cause(ctx)
}

// run makes one attempt, releases cn, and reports whether another attempt may succeed.
func (c *call) run(ctx context.Context, cn *conn, try func(*attempt) error) (again bool, err error) {
	defer func() {
		if again {
			c.checkHealth(ctx, cn)
		}
		c.client.release(cn, again)
	}()
	a := &attempt{call: c, conn: cn, start: time.Now(), silence: silenceTimeout}
	a.ctx, a.cancel = context.WithCancelCause(context.WithoutCancel(ctx))
	defer a.cancel(nil)
	a.detach = context.AfterFunc(ctx, func() { a.cancel(nil) })
	defer a.detach()
	a.watchdog = time.AfterFunc(c.stretch(c.timeout), func() { a.cancel(errSilent) })
	defer a.watchdog.Stop()

	if err = try(a); err == nil {
		return false, nil
	}
	if context.Cause(a.ctx) == errSilent {
		c.timeouts.Add(1)
		return true, errSilent
	}
	return ctx.Err() == nil && a.mayRetry(err), err
}

func (a *attempt) mayRetry(err error) bool {
	tokenExpired := status.Code(err) == codes.Unauthenticated && a.established.Load()
	return retriable(err) || tokenExpired
}

// stretch extends a timeout by half for each consecutive expiry, so that a slow link still works.
func (c *call) stretch(timeout time.Duration) time.Duration {
	return min(timeout+timeout/2*time.Duration(c.timeouts.Load()), time.Minute)
}

func retriable(err error) bool {
	switch status.Code(err) {
	case codes.Unavailable, codes.DeadlineExceeded, codes.ResourceExhausted, codes.Aborted:
		return true
	case codes.Internal, codes.Unknown, codes.Canceled: // what proxies make of a broken stream
		return true
	}
	return false
}

// isFromBroker reports whether the result of a call proves contact. Unlike a proxy or the
// transport, a broker attaches details to its errors.
func isFromBroker(err error) bool {
	return err == nil || len(status.Convert(err).Details()) > 0
}

// An attempt is one stream under a watchdog. HTTP/2 pings cannot replace the watchdog, because a
// proxy responds to them on behalf of a frozen broker.
type attempt struct {
	*call
	conn        *conn
	ctx         context.Context // of the stream
	cancel      context.CancelCauseFunc
	detach      func() bool // lets the stream outlive the caller's context, for a clean exit
	start       time.Time
	watchdog    *time.Timer
	silence     time.Duration // the watchdog's timeout after the first frame
	established atomic.Bool   // whether a frame has arrived
}

// receive returns the next frame. The watchdog runs only while receive waits, so the application's
// processing time never counts. Callers ignore the errors of Send, because receive returns the
// status of the stream.
func receive[T any](a *attempt, recv func() (*T, error)) (*T, error) {
	if a.established.Load() {
		a.watchdog.Reset(a.stretch(a.silence))
	}
	frame, err := recv()
	a.watchdog.Stop()
	if err == io.EOF {
		return nil, errEnded
	}
	if isFromBroker(err) {
		a.client.reached.Store(true)
	}
	if err != nil {
		return nil, cmp.Or(context.Cause(a.ctx), err)
	}
	if a.established.Swap(true) {
		a.timeouts.Store(0)
	}
	// The first frames prove little: a stream that always fails after them must still back off.
	if time.Since(a.start) >= silenceTimeout {
		a.failures.Store(0)
	}
	return frame, nil
}

// receiveAll receives frames in the background. When the stream ends, its error becomes the cause
// of a.ctx, and the channel is closed.
func receiveAll[T any](a *attempt, recv func() (*T, error)) <-chan *T {
	// The buffer lets a revocation arrive while a handler runs. Credit bounds the records in it.
	frames := make(chan *T, 1024)
	go func() {
		defer close(frames)
		for {
			frame, err := receive(a, recv)
			if err != nil {
				a.cancel(err)
				return
			}
			select {
			case frames <- frame:
			case <-a.ctx.Done():
				return
			}
		}
	}()
	return frames
}

// leave half-closes a stream that has not failed, and waits until the broker ends it, which
// confirms that the member has left its group. The remaining frames go to handle.
func leave[T any](a *attempt, stream grpc.ClientStream, frames <-chan *T, handle func(*T)) {
	if a.ctx.Err() != nil {
		return
	}
	timer := time.AfterFunc(leaveTimeout, func() { a.cancel(errSilent) })
	defer timer.Stop()
	stream.CloseSend()
	for frame := range frames {
		handle(frame)
	}
	if err := context.Cause(a.ctx); err != errEnded {
		a.client.logger.Warn("naru: cannot leave the group", "call", a.name, "error", err)
	}
}

// retryWhileOpen is like retry, but also stops when the client closes.
func (c *Client) retryWhileOpen(
	ctx context.Context, name string, timeout time.Duration, try func(context.Context, *attempt) error,
) error {
	if c.lifetime.Err() != nil {
		return ErrClosed
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stop := context.AfterFunc(c.lifetime, func() { cancel(ErrClosed) })
	defer stop()
	return c.retry(ctx, name, timeout, func(a *attempt) error { return try(ctx, a) })
}
