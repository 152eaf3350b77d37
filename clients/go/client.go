// Package naru is a client of Naru's gRPC API. A [Client] produces records, consumes them in a
// group, tails a topic, and works a queue.
//
// The client replaces failed and frozen brokers by itself, so the errors that it returns are final.
// If a broker has refused a call, [status.Code] returns the code of the error. A write can also
// fail with a [PartitionError].
package naru

import (
	"cmp"
	"context"
	cryptorand "crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/resolver/manual"
	"google.golang.org/grpc/status"

	"naru.dev/naru/narupb"
)

// ErrClosed is returned by calls on a closed [Client] or [Consumer].
var ErrClosed = errors.New("naru: the client or consumer is closed")

// Config configures a [Client].
//
// Without Addresses, the environment supplies the fields that are unset: NARU_GRPC (addresses
// separated by commas; by default the local cluster), NARU_GRPC_CA (the path of a PEM file, which
// enables TLS), NARU_GRPC_USERNAME and NARU_GRPC_PASSWORD.
type Config struct {
	// Addresses lists brokers or proxies as host:port.
	Addresses []string
	// TLS enables TLS if it is not nil.
	TLS *tls.Config
	// Username and Password log in as a SCRAM or PLAIN user.
	Username, Password string
	// Token returns an OAuth bearer token. Every call to a broker asks for one, possibly
	// concurrently, so the function should cache it.
	Token func(context.Context) (string, error)
	// Compression is the codec with which the brokers store the written records: "gzip", "snappy",
	// "lz4", "zstd", or empty for none. The records travel to the first broker uncompressed.
	Compression string
	// Logger receives warnings, such as retries. The default is [slog.Default].
	Logger *slog.Logger
	// DialOptions are applied after the client's own, for example to add tracing.
	DialOptions []grpc.DialOption
}

var compressions = map[string]narupb.Compression{
	"":       narupb.Compression_COMPRESSION_UNSPECIFIED,
	"gzip":   narupb.Compression_COMPRESSION_GZIP,
	"snappy": narupb.Compression_COMPRESSION_SNAPPY,
	"lz4":    narupb.Compression_COMPRESSION_LZ4,
	"zstd":   narupb.Compression_COMPRESSION_ZSTD,
}

// A Client talks to one cluster, and is safe for concurrent use.
type Client struct {
	addresses   []string
	dialOptions []grpc.DialOption
	compression narupb.Compression
	logger      *slog.Logger
	lifetime    context.Context // ends with Close
	stop        context.CancelFunc
	isClosing   atomic.Bool    // like lifetime, but cheap enough to check for each record
	readers     sync.WaitGroup // the consumers and workers, for which Close waits
	reached     atomic.Bool    // whether a broker has ever responded
	buffer      buffer

	mu       sync.Mutex
	isClosed bool  // whether Close has finished
	current  *conn // nil before the first attempt, and after a failure
	next     int   // index of the address to dial next
}

// NewClient returns a client, which connects on first use. Until a broker has responded once, calls
// fail after about ten seconds, because the configuration is probably wrong.
func NewClient(cfg Config) (*Client, error) {
	if len(cfg.Addresses) == 0 {
		if err := cfg.readEnvironment(); err != nil {
			return nil, err
		}
	}
	for _, address := range cfg.Addresses {
		if _, port, _ := net.SplitHostPort(address); port == "" {
			return nil, fmt.Errorf("naru: address must be host:port, got %q", address)
		}
	}
	if (cfg.Username == "") != (cfg.Password == "") || cfg.Username != "" && cfg.Token != nil {
		return nil, errors.New("naru: a login needs either a username and a password, or a token")
	}
	compression, ok := compressions[cfg.Compression]
	if !ok {
		return nil, fmt.Errorf(
			"naru: compression must be gzip, snappy, lz4, zstd or empty, got %q", cfg.Compression)
	}
	c := &Client{
		compression: compression,
		addresses:   slices.Clone(cfg.Addresses),
		dialOptions: cfg.dialOptions(),
		logger:      cmp.Or(cfg.Logger, slog.Default()),
		buffer:      buffer{queues: map[string]*topicQueue{}},
		next:        rand.N(len(cfg.Addresses)),
	}
	c.lifetime, c.stop = context.WithCancel(context.Background())
	return c, nil
}

// Close stops the readers, which return [ErrClosed]. It waits until the running handlers of
// consumers and workers have returned and their results are committed, so a handler must not call
// it. These handlers may still produce. Close then refuses new records, waits for the buffered ones,
// and returns the result of [Client.Flush].
func (c *Client) Close() error {
	c.mu.Lock()
	c.isClosing.Store(true)
	c.mu.Unlock()
	c.stop()
	c.readers.Wait()
	c.buffer.close()
	err := c.Flush(context.Background())
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.current != nil && c.current.users == 0 {
		c.current.Close()
	}
	c.current, c.isClosed = nil, true
	return err
}

// addReader makes Close wait for a call of c.readers.Done.
func (c *Client) addReader() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.isClosing.Load() {
		return ErrClosed
	}
	c.readers.Add(1)
	return nil
}

// randomID returns a member id or an idempotency key.
func randomID() string {
	var id [16]byte
	if _, err := cryptorand.Read(id[:]); err != nil {
		panic(err)
	}
	return hex.EncodeToString(id[:])
}

// Dial returns a connection with the client's TLS and login settings, for the stubs in narupb and
// adminpb. The connection uses the first reachable one of the addresses, by default the client's,
// and does not retry calls. The caller must close it.
func (c *Client) Dial(addresses ...string) (*grpc.ClientConn, error) {
	if len(addresses) == 0 {
		addresses = c.addresses
	}
	var state resolver.State
	for _, a := range addresses {
		state.Addresses = append(state.Addresses, resolver.Address{Addr: a, ServerName: a})
	}
	brokers := manual.NewBuilderWithScheme("naru")
	brokers.InitialState(state)
	return c.dial("naru:///cluster", grpc.WithResolvers(brokers))
}

func (c *Client) dial(target string, options ...grpc.DialOption) (*grpc.ClientConn, error) {
	return grpc.NewClient(target, slices.Concat(options, c.dialOptions)...)
}

func (cfg *Config) readEnvironment() error {
	list := cmp.Or(os.Getenv("NARU_GRPC"), "localhost:9192,localhost:9193,localhost:9194")
	cfg.Addresses = strings.Split(strings.ReplaceAll(list, " ", ""), ",")
	if cfg.Token == nil {
		cfg.Username = cmp.Or(cfg.Username, os.Getenv("NARU_GRPC_USERNAME"))
		cfg.Password = cmp.Or(cfg.Password, os.Getenv("NARU_GRPC_PASSWORD"))
	}
	if path := os.Getenv("NARU_GRPC_CA"); path != "" && cfg.TLS == nil {
		pem, err := os.ReadFile(path)
		if err != nil {
			return fmt.Errorf("naru: NARU_GRPC_CA: %w", err)
		}
		cfg.TLS = &tls.Config{RootCAs: x509.NewCertPool()}
		if !cfg.TLS.RootCAs.AppendCertsFromPEM(pem) {
			return fmt.Errorf("naru: NARU_GRPC_CA must name a PEM certificate, got %q", path)
		}
	}
	return nil
}

func (cfg *Config) dialOptions() []grpc.DialOption {
	transport := insecure.NewCredentials()
	if cfg.TLS != nil {
		transport = credentials.NewTLS(cfg.TLS)
	}
	reconnect := grpc.ConnectParams{Backoff: backoff.DefaultConfig, MinConnectTimeout: time.Minute}
	reconnect.Backoff.BaseDelay, reconnect.Backoff.MaxDelay = minBackoff, maxBackoff
	return append([]grpc.DialOption{
		grpc.WithTransportCredentials(transport),
		grpc.WithPerRPCCredentials((*login)(cfg)),
		grpc.WithConnectParams(reconnect),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second}),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(math.MaxInt32)),
		grpc.WithDisableServiceConfig(), // saves a DNS query on each failover
	}, cfg.DialOptions...)
}

// login implements [credentials.PerRPCCredentials].
type login Config

func (l *login) GetRequestMetadata(ctx context.Context, _ ...string) (map[string]string, error) {
	switch {
	case l.Token != nil:
		token, err := l.Token(ctx)
		if err != nil {
			// The code is retriable, so that readers outlive an outage of the identity provider.
			return nil, status.Errorf(codes.Unavailable, "cannot get a token: %v", err)
		}
		return map[string]string{"authorization": "Bearer " + token}, nil
	case l.Username != "":
		basic := base64.StdEncoding.EncodeToString([]byte(l.Username + ":" + l.Password))
		return map[string]string{"authorization": "Basic " + basic}, nil
	}
	return nil, nil
}

// RequireTransportSecurity is false because a listener may use SASL_PLAINTEXT.
func (*login) RequireTransportSecurity() bool { return false }
