// Produces each line of stdin as a record: go run ./produce TOPIC
package main

import (
	"bufio"
	"context"
	"crypto/rand"
	"fmt"
	"log"
	"os"
	"time"

	"naru.example/cluster"
	naru "naru.example/naru/v1"
)

func main() {
	topic := os.Args[1]
	connection, err := cluster.Connect()
	if err != nil {
		log.Fatal(err)
	}
	defer connection.Close()
	producer := naru.NewProducerServiceClient(connection)

	lines := bufio.NewScanner(os.Stdin)
	for lines.Scan() {
		response, err := produce(producer, topic, lines.Bytes())
		if err != nil {
			log.Fatal(err)
		}
		written := response.Records[0]
		fmt.Printf("%s/%d@%d\n", topic, written.Partition, written.Offset)
	}
}

func produce(producer naru.ProducerServiceClient, topic string, value []byte) (*naru.ProduceResponse, error) {
	request := &naru.ProduceRequest{
		Topic:   topic,
		Records: []*naru.Record{{Value: value}},
		// The idempotency key prevents duplicates on retry.
		IdempotencyKey: rand.Text(),
	}
	for {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		response, err := producer.Produce(ctx, request)
		cancel()
		if !cluster.IsRetriable(err) {
			return response, err
		}
	}
}
