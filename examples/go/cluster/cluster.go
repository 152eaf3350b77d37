// Package cluster balances calls round-robin across the available brokers.
package cluster

import (
	"cmp"
	"os"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/resolver/manual"
	"google.golang.org/grpc/status"
)

const serviceConfig = `{
  "loadBalancingConfig": [{"round_robin": {}}],
  "methodConfig": [{"name": [{}], "waitForReady": true}]
}`

// Connect returns a connection to the brokers in NARU_GRPC, or to the local cluster by default.
func Connect() (*grpc.ClientConn, error) {
	names := cmp.Or(os.Getenv("NARU_GRPC"), "localhost:9192,localhost:9193,localhost:9194")
	var brokers []resolver.Address
	for name := range strings.SplitSeq(names, ",") {
		brokers = append(brokers, resolver.Address{Addr: name})
	}
	builder := manual.NewBuilderWithScheme("naru")
	builder.InitialState(resolver.State{Addresses: brokers})

	retry := backoff.DefaultConfig
	retry.MaxDelay = time.Second // Reconnect quickly; the default backoff reaches two minutes.
	return grpc.NewClient("naru:///cluster",
		grpc.WithResolvers(builder),
		grpc.WithDefaultServiceConfig(serviceConfig),
		grpc.WithConnectParams(grpc.ConnectParams{Backoff: retry, MinConnectTimeout: 5 * time.Second}),
		grpc.WithTransportCredentials(insecure.NewCredentials()),
	)
}

// IsRetriable reports whether the broker is down or slow, so that another should be tried.
func IsRetriable(err error) bool {
	code := status.Code(err)
	return code == codes.Unavailable || code == codes.DeadlineExceeded
}
