// Follows a topic from the earliest offset: go run ./tail TOPIC
package main

import (
	"context"
	"fmt"
	"log"
	"maps"
	"os"

	"naru.example/cluster"
	naru "naru.example/naru/v1"
)

func main() {
	connection, err := cluster.Connect()
	if err != nil {
		log.Fatal(err)
	}
	defer connection.Close()
	request := &naru.TailRequest{
		Topic:       os.Args[1],
		Position:    &naru.Position{Position: &naru.Position_Earliest{Earliest: &naru.Earliest{}}},
		NextOffsets: map[int32]int64{},
	}
	for {
		if err := tail(naru.NewConsumerServiceClient(connection), request); !cluster.IsRetriable(err) {
			log.Fatal(err)
		}
	}
}

// tail reads until the stream fails, and records the resume offsets in the request.
func tail(consumer naru.ConsumerServiceClient, request *naru.TailRequest) error {
	stream, err := consumer.Tail(context.Background(), request)
	if err != nil {
		return err
	}
	for {
		response, err := stream.Recv()
		if err != nil {
			return err
		}
		for _, record := range response.Batch.GetRecords() {
			fmt.Printf("%s/%d@%d  %s\n", request.Topic, response.Batch.Partition, record.Offset, record.Value)
		}
		maps.Copy(request.NextOffsets, response.NextOffsets)
	}
}
