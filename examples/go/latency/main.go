// Measures produce latency by sending 1 KB records to the partition leaders at a fixed rate:
// go run ./latency TOPIC [WRITES PER SECOND] [SECONDS]
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"slices"
	"strconv"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"naru.example/cluster"
	naru "naru.example/naru/v1"
)

func main() {
	topic, rate, seconds := os.Args[1], intArg(2, 500), intArg(3, 10)
	writes, err := leaders(topic)
	if err != nil {
		log.Fatal(err)
	}
	// Warm up the connections.
	for _, write := range writes {
		write()
	}

	latencies := make([]time.Duration, rate*seconds)
	start := time.Now()
	var inFlight sync.WaitGroup
	for i := range latencies {
		// Start each write on schedule, to avoid coordinated omission.
		time.Sleep(time.Until(start.Add(time.Duration(i) * time.Second / time.Duration(rate))))
		inFlight.Go(func() { latencies[i] = writes[i%len(writes)]() })
	}
	inFlight.Wait()

	slices.Sort(latencies)
	quantile := func(q float64) float64 {
		return latencies[int(q*float64(len(latencies)-1))].Seconds() * 1000
	}
	fmt.Printf("%d writes: p50 %.2f ms, p99 %.2f ms, longest %.2f ms\n", len(latencies), quantile(0.5), quantile(0.99), quantile(1))
}

// leaders returns one function per partition that writes a record and returns the latency.
func leaders(topic string) ([]func() time.Duration, error) {
	brokers, err := cluster.Connect()
	if err != nil {
		return nil, err
	}
	defer brokers.Close()
	request := &naru.LocatePartitionsRequest{Topics: []string{topic}}
	located, err := naru.NewMetadataServiceClient(brokers).LocatePartitions(context.Background(), request)
	if err != nil {
		return nil, err
	}
	producers := map[string]naru.ProducerServiceClient{}
	var writes []func() time.Duration
	for _, partition := range located.Partitions {
		address := partition.GrpcAddress
		if producers[address] == nil {
			connection, err := grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()))
			if err != nil {
				return nil, err
			}
			producers[address] = naru.NewProducerServiceClient(connection)
		}
		writes = append(writes, write(producers[address], topic, partition.Partition))
	}
	return writes, nil
}

func write(leader naru.ProducerServiceClient, topic string, partition int32) func() time.Duration {
	records := []*naru.Record{{Value: make([]byte, 1000)}}
	return func() time.Duration {
		start := time.Now()
		request := &naru.ProduceRequest{Topic: topic, Partition: &partition, Records: records}
		if _, err := leader.Produce(context.Background(), request); err != nil {
			log.Fatal(err)
		}
		return time.Since(start)
	}
}

func intArg(argument, fallback int) int {
	if len(os.Args) <= argument {
		return fallback
	}
	value, err := strconv.Atoi(os.Args[argument])
	if err != nil || value < 1 {
		log.Fatalf("rate and duration must be positive integers, got %s", os.Args[argument])
	}
	return value
}
