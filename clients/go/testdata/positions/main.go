// Commits and seeks on a cluster, and prints what the group has stored after each step, for
// test/examples/go-client.test.ts.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"naru.dev/naru"
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	ctx, start := context.Background(), time.Now()
	client, err := naru.NewClient(naru.Config{})
	check(err)
	topic := naru.Topic{Name: "positions", Partitions: 1}
	check(client.CreateTopic(ctx, topic))
	fmt.Println("exists", errors.Is(client.CreateTopic(ctx, topic), naru.ErrTopicExists))
	for i := range 10 {
		record := naru.Record{Topic: topic.Name, Time: start.Add(time.Duration(i) * time.Second)}
		check(client.ProduceAsync(ctx, record, nil))
	}
	check(client.Flush(ctx))

	consumer, err := client.NewConsumer("seekers", []string{topic.Name})
	check(err)
	report := func(step string, err error) {
		check(err)
		lags, err := client.Lag(ctx, "seekers")
		check(err)
		fmt.Println(step, lags[0].CommittedOffset, lags[0].Lag)
	}
	poll := func() {
		records, err := consumer.Poll(ctx, 2, time.Minute)
		check(err)
		report(fmt.Sprint("poll@", records[0].Offset), nil)
	}
	report("seek", consumer.Seek(ctx, topic.Name, 0, naru.FromOffset(6)))
	poll()
	report("commit", consumer.Commit(ctx))
	report("earliest", consumer.Seek(ctx, topic.Name, 0, naru.FromEarliest()))
	poll()
	report("latest", consumer.Seek(ctx, topic.Name, 0, naru.FromLatest()))
	report("time", consumer.Seek(ctx, topic.Name, 0, naru.FromTime(start.Add(3*time.Second))))
	poll()
	report("close", consumer.Close())
	check(client.Close())
}
