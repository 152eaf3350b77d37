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

	"naru.dev/naru"
	"naru.dev/naru/narupb"
)

func main() {
	client, err := naru.NewClient(naru.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	topic, rate, seconds := os.Args[1], intArg(2, 500), intArg(3, 10)
	writes, err := leaders(client, topic)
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
func leaders(client *naru.Client, topic string) ([]func() time.Duration, error) {
	brokers, err := client.Dial()
	if err != nil {
		return nil, err
	}
	defer brokers.Close()
	request := &narupb.LocatePartitionsRequest{Topics: []string{topic}}
	located, err := narupb.NewMetadataServiceClient(brokers).LocatePartitions(context.Background(), request)
	if err != nil {
		return nil, err
	}
	producers := map[string]narupb.ProducerServiceClient{}
	var writes []func() time.Duration
	for _, partition := range located.Partitions {
		address := partition.GrpcAddress
		if producers[address] == nil {
			connection, err := client.Dial(address)
			if err != nil {
				return nil, err
			}
			producers[address] = narupb.NewProducerServiceClient(connection)
		}
		writes = append(writes, write(producers[address], topic, partition.Partition))
	}
	return writes, nil
}

func write(leader narupb.ProducerServiceClient, topic string, partition int32) func() time.Duration {
	records := []*narupb.Record{{Value: make([]byte, 1000)}}
	return func() time.Duration {
		start := time.Now()
		request := &narupb.ProduceRequest{Topic: topic, Partition: &partition, Records: records}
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
