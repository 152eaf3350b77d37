package naru_test

import (
	"context"
	"io"
	"log/slog"
	"net"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"naru.dev/naru"
	"naru.dev/naru/narupb"
)

// A cluster is an in-process gRPC server, whose side of each stream the test plays. The server
// responds to pings by itself, like a proxy.
type cluster struct {
	*naru.Client
	t       *testing.T
	streams chan *stream
	over    chan struct{} // closed when the test function has returned
	dials   atomic.Int32
	down    atomic.Bool            // refuses new connections
	health  atomic.Pointer[string] // the naru-status of health responses; without one, checks fail
	checks  atomic.Int32
	model   func(grpc.ServerStream) error // serves the streams instead of the test
	log     logBuffer
}

// The end offset of every partition.
const logEnd = 100

type logBuffer struct {
	mu   sync.Mutex
	text strings.Builder
}

func (b *logBuffer) Write(line []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(line)
}

func (b *logBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}

// script runs a test on a fake clock, which advances only while all goroutines are blocked.
func script(t *testing.T, title string, test func(*testing.T, *cluster)) {
	scriptWith(t, title, naru.Config{Addresses: []string{"10.0.0.1:9192"}}, test)
}

func scriptWith(t *testing.T, title string, cfg naru.Config, test func(*testing.T, *cluster)) {
	t.Run(title, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			c := &cluster{t: t, streams: make(chan *stream), over: make(chan struct{})}
			listener := bufconn.Listen(1 << 16)
			server := grpc.NewServer(grpc.UnknownServiceHandler(c.serve),
				grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: 1}))
			go server.Serve(listener)
			defer server.Stop()
			dial := func(ctx context.Context, _ string) (net.Conn, error) {
				if c.down.Load() {
					return nil, io.ErrClosedPipe
				}
				c.dials.Add(1)
				return listener.DialContext(ctx)
			}
			cfg.DialOptions = []grpc.DialOption{grpc.WithContextDialer(dial)}
			cfg.Logger = slog.New(slog.NewTextHandler(&c.log, nil))
			var err error
			c.Client, err = naru.NewClient(cfg)
			equal(t, err, nil)
			defer c.Close()
			defer func() { close(c.over) }()
			test(t, c)
		})
	})
}

func (c *cluster) serve(_ any, server grpc.ServerStream) error {
	path, _ := grpc.MethodFromServerStream(server)
	if path == grpc_health_v1.Health_Check_FullMethodName {
		return c.serveHealth(server)
	} else if path == narupb.MetadataService_ListOffsets_FullMethodName {
		server.RecvMsg(&narupb.ListOffsetsRequest{})
		return server.SendMsg(&narupb.ListOffsetsResponse{Offsets: []*narupb.PartitionOffset{{Offset: logEnd}}})
	} else if c.model != nil {
		return c.model(server)
	}
	name := protoreflect.FullName(strings.ReplaceAll(path[1:], "/", "."))
	method, _ := protoregistry.GlobalFiles.FindDescriptorByName(name)
	s := &stream{server, c.t, method.(protoreflect.MethodDescriptor), make(chan error, 1), nil}
	s.first = s.parse(s.method.Input(), "")
	if err := s.RecvMsg(s.first); err != nil {
		return err
	}
	if s.method.Name() == "ProduceStream" {
		return c.serveRequests(s)
	}
	for streams := c.streams; ; streams = nil {
		select {
		case streams <- s:
		case <-c.over:
			return status.Error(codes.NotFound, "the test is over")
		case err := <-s.status:
			return err
		case <-s.Context().Done():
			return nil
		}
	}
}

// serveRequests gives the test each request of a ProduceStream as if it were a stream of its own.
func (c *cluster) serveRequests(first *stream) error {
	go func() {
		for s := first; ; {
			select {
			case c.streams <- s:
			case <-s.Context().Done():
				return
			}
			next := *s
			next.first = &narupb.ProduceRequest{}
			if s = &next; s.RecvMsg(s.first) != nil {
				return
			}
		}
	}()
	select {
	case err := <-first.status:
		return err
	case <-c.over:
		return status.Error(codes.NotFound, "the test is over")
	case <-first.Context().Done():
		return nil
	}
}

func (c *cluster) serveHealth(server grpc.ServerStream) error {
	c.checks.Add(1)
	text := c.health.Load()
	if text == nil {
		return status.Error(codes.Unavailable, "as from a proxy")
	}
	server.SetHeader(metadata.Pairs("naru-status", *text))
	return server.SendMsg(&grpc_health_v1.HealthCheckResponse{
		Status: grpc_health_v1.HealthCheckResponse_NOT_SERVING,
	})
}

// isQuiet reports whether the client opens no stream, and sends no request, for a while.
func (c *cluster) isQuiet(d time.Duration) bool {
	select {
	case <-c.streams:
		return false
	case <-time.After(d):
		return true
	}
}

// accept waits for the next stream, and sends it some frames.
func (c *cluster) accept(frames ...string) *stream {
	s := <-c.streams
	s.send(frames...)
	return s
}

// A stream is the broker's side of a call. Frames are written in the protobuf text format.
type stream struct {
	grpc.ServerStream
	t      *testing.T
	method protoreflect.MethodDescriptor
	status chan error
	first  proto.Message // the client's first frame
}

func (s *stream) parse(d protoreflect.MessageDescriptor, text string) proto.Message {
	messageType, _ := protoregistry.GlobalTypes.FindMessageByName(d.FullName())
	message := messageType.New().Interface()
	equal(s.t, prototext.Unmarshal([]byte(text), message), nil)
	return message
}

// send returns once the client has reacted to the frames.
func (s *stream) send(frames ...string) {
	s.t.Helper()
	for _, frame := range frames {
		equal(s.t, s.SendMsg(s.parse(s.method.Output(), frame)), nil)
	}
	synctest.Wait()
}

func (s *stream) end(code codes.Code) {
	s.status <- status.Error(code, "scripted")
	synctest.Wait()
}

func (s *stream) match(got proto.Message, want string) {
	s.t.Helper()
	if !proto.Equal(got, s.parse(s.method.Input(), want)) {
		s.t.Fatalf("got frame %v, want %s", got, want)
	}
}

// receive skips the client's idle frames.
func (s *stream) receive(frame proto.Message) error {
	idle := s.method.Input().Fields().ByName("idle")
	for {
		if err := s.RecvMsg(frame); err != nil || idle == nil || !frame.ProtoReflect().Has(idle) {
			return err
		}
	}
}

func (s *stream) expect(want string) {
	s.t.Helper()
	got := s.parse(s.method.Input(), "")
	equal(s.t, s.receive(got), nil)
	s.match(got, want)
}

func (s *stream) expectHalfClose() {
	s.t.Helper()
	equal(s.t, s.receive(s.parse(s.method.Input(), "")), io.EOF)
	synctest.Wait()
}

func (s *stream) header(name string) string {
	return strings.Join(metadata.ValueFromIncomingContext(s.Context(), name), ",")
}

func background(f func() error) chan error {
	done := make(chan error, 1)
	go func() { done <- f() }()
	return done
}

func equal[T any](t *testing.T, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("got %v, want %v", got, want)
	}
}

func fails(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Fatalf("got error %v, want %q", err, want)
	}
}
