// Processes a topic as a queue: go run ./worker TOPIC GROUP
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
		log.Fatal("usage: worker TOPIC GROUP")
	}
	client, err := naru.NewClient(naru.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	topic, group := os.Args[1], os.Args[2]
	err = client.Work(ctx, group, []string{topic}, func(_ context.Context, r naru.Record) error {
		_, err := fmt.Printf("%s/%d@%d  %s\n", r.Topic, r.Partition, r.Offset, r.Value)
		return err
	})
	if err != nil {
		log.Fatal(err)
	}
}
