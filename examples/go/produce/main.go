// Produces each line of stdin as a record: go run ./produce TOPIC
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"math"
	"os"

	"naru.dev/naru"
)

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: produce TOPIC")
	}
	client, err := naru.NewClient(naru.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close() // waits for the buffered records

	topic, lines := os.Args[1], bufio.NewScanner(os.Stdin)
	lines.Buffer(nil, math.MaxInt)
	report := func(m naru.Metadata, err error) {
		if err != nil {
			log.Fatal(err)
		}
		fmt.Printf("%s/%d@%d\n", topic, m.Partition, m.Offset)
	}
	for lines.Scan() {
		record := naru.Record{Topic: topic, Value: lines.Bytes()}
		if err := client.ProduceAsync(context.Background(), record, report); err != nil {
			log.Fatal(err)
		}
	}
	if err := lines.Err(); err != nil {
		log.Fatal(err)
	}
}
