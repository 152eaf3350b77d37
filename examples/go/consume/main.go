// Consumes a topic as a member of a consumer group: go run ./consume TOPIC GROUP
package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"log"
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
	start := &naru.ConsumeStart{
		Topics:          []string{os.Args[1]},
		Group:           os.Args[2],
		AutoOffsetReset: &naru.Position{Position: &naru.Position_Earliest{Earliest: &naru.Earliest{}}},
		// Reusing the member id on reconnect restores the assignment immediately.
		MemberId: rand.Text(),
	}
	for {
		if err := consume(naru.NewConsumerServiceClient(connection), start); !cluster.IsRetriable(err) {
			log.Fatal(err)
		}
	}
}

// consume reads until the stream fails.
func consume(consumer naru.ConsumerServiceClient, start *naru.ConsumeStart) error {
	stream, err := consumer.Consume(context.Background())
	if err != nil {
		return err
	}
	// Send errors are ignored because Recv returns the stream's status.
	stream.Send(&naru.ConsumeRequest{Frame: &naru.ConsumeRequest_Start{Start: start}})
	for {
		response, err := stream.Recv()
		if err != nil {
			return err
		}
		batch := response.GetBatch()
		if batch == nil {
			continue
		}
		done := &naru.PartitionOffset{Topic: batch.Topic, Partition: batch.Partition}
		for _, record := range batch.Records {
			fmt.Printf("%s/%d@%d  %s\n", batch.Topic, batch.Partition, record.Offset, record.Value)
			done.Offset = record.Offset + 1
		}
		// Acknowledge after processing: unacknowledged records are redelivered.
		processed := &naru.Processed{Offsets: []*naru.PartitionOffset{done}}
		stream.Send(&naru.ConsumeRequest{Frame: &naru.ConsumeRequest_Processed{Processed: processed}})
	}
}
