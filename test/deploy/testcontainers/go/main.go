// Usage: start-kafka IMAGE. Starts a container, prints its bootstrap servers, and stops it at the
// end of the standard input.
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"os"

	"github.com/testcontainers/testcontainers-go"
	"github.com/testcontainers/testcontainers-go/modules/kafka"
)

func main() {
	if err := run(context.Background(), os.Args[1]); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, image string) error {
	container, err := kafka.Run(ctx, image)
	defer testcontainers.TerminateContainer(container, testcontainers.StopTimeout(0))
	if err != nil {
		return err
	}
	brokers, err := container.Brokers(ctx)
	if err != nil {
		return err
	}
	fmt.Println("bootstrap=" + brokers[0])
	_, err = io.Copy(io.Discard, os.Stdin)
	return err
}
