// A consumer and a worker for test/examples/broker-restarts.test.ts.
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"os"

	"naru.dev/naru"
)

// handler holds the record "slow" until the end of the standard input.
func handler(group string) naru.Handler {
	return func(ctx context.Context, r naru.Record) error {
		fmt.Printf("%s %s\n", group, r.Value)
		if string(r.Value) == "slow" {
			io.Copy(io.Discard, os.Stdin)
		}
		return ctx.Err()
	}
}

func main() {
	client, err := naru.NewClient(naru.Config{})
	if err != nil {
		log.Fatal(err)
	}
	ctx, topics, group, queue := context.Background(), os.Args[1:2], os.Args[2], os.Args[3]
	go func() { log.Fatal(client.Work(ctx, queue, topics, handler(queue), naru.Concurrency(4))) }()
	log.Fatal(client.Consume(ctx, group, topics, handler(group)))
}
