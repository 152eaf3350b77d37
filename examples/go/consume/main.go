// Consumes a topic as a member of a consumer group: go run ./consume TOPIC GROUP
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"

	"naru.dev/naru"
)

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: consume TOPIC GROUP")
	}
	client, err := naru.NewClient(naru.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	topic, group := os.Args[1], os.Args[2]
	err = client.Consume(ctx, group, []string{topic}, func(_ context.Context, r naru.Record) error {
		_, err := fmt.Printf("%s/%d@%d  %s\n", r.Topic, r.Partition, r.Offset, r.Value)
		return err
	})
	if err != nil {
		log.Fatal(err)
	}
}
