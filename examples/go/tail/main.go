// Follows a topic from its first record: go run ./tail TOPIC
package main

import (
	"context"
	"fmt"
	"log"
	"os"

	"naru.dev/naru"
)

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: tail TOPIC")
	}
	client, err := naru.NewClient(naru.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	for r, err := range client.Tail(context.Background(), os.Args[1], naru.FromEarliest()) {
		if err != nil {
			log.Fatal(err)
		}
		fmt.Printf("%s/%d@%d  %s\n", r.Topic, r.Partition, r.Offset, r.Value)
	}
}
