// Runs one load with naru or franz-go. See ../protocol.ts for the arguments and the output.
package main

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"naru.dev/naru"
)

const batch, batchTimeout = 500, 10 * time.Millisecond

var (
	load, addresses, topic = os.Args[2], strings.Split(os.Args[3], ","), os.Args[4]
	count, warmUp          = must(strconv.Atoi(os.Args[5])), must(strconv.Atoi(os.Args[6]))
	valueBytes             = must(strconv.Atoi(os.Args[7]))
	compression            = os.Args[8]
	keys, values           [1000][]byte
	group                  = rand.Text()
	// ctx ends when a reader has seen all records.
	ctx, stop = context.WithCancel(context.Background())
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func cpuTime() time.Duration {
	var usage syscall.Rusage
	check(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// startMeter returns a function that prints the measurement, with the given fields.
func startMeter(records int) func(fields map[string]any) {
	started, cpu := time.Now(), cpuTime()
	return func(fields map[string]any) {
		fields["records"] = records
		fields["seconds"] = time.Since(started).Seconds()
		fields["cpuSeconds"] = (cpuTime() - cpu).Seconds()
		check(json.NewEncoder(os.Stdout).Encode(fields))
	}
}

// A reader measures up to its last record, by default from its first.
type reader struct {
	seen, checksum int
	report         func(map[string]any)
}

func (r *reader) add(offset int64, value []byte) {
	r.seen++
	r.checksum += int(offset) + len(value)
	if r.report == nil {
		r.report = startMeter(count - 1)
	}
	if r.seen == count {
		r.report(map[string]any{"checksum": r.checksum})
		stop()
	}
}

func write(produce, produceAndWait func(key, value []byte), flush func(context.Context) error) {
	for n := range warmUp {
		produceAndWait(keys[n%len(keys)], values[n%len(keys)])
	}
	if load == "single-writes" {
		produce = produceAndWait
	}
	report := startMeter(count)
	for n := range count {
		produce(keys[n%len(keys)], values[n%len(keys)])
	}
	check(flush(ctx))
	report(map[string]any{})
}

func writeAtADistance(client *naru.Client) {
	for n := range warmUp {
		must(client.Produce(ctx, naru.Record{Topic: topic, Key: keys[n%len(keys)], Value: values[n%len(keys)]}))
	}
	report, started, times := startMeter(count), time.Now(), make([]time.Duration, count)
	for n := range count {
		time.Sleep(time.Until(started.Add(time.Duration(n) * 10 * time.Millisecond)))
		record, sent := naru.Record{Topic: topic, Key: keys[n%len(keys)], Value: values[n%len(keys)]}, time.Now()
		check(client.ProduceAsync(ctx, record, func(_ naru.Metadata, err error) {
			check(err)
			times[n] = time.Since(sent)
		}))
	}
	check(client.Flush(ctx))
	slices.Sort(times)
	report(map[string]any{"medianMs": times[count/2].Seconds() * 1000})
}

func runNaru() {
	config := naru.Config{Addresses: addresses}
	if compression != "none" {
		config.Compression = compression
	}
	client := must(naru.NewClient(config))
	defer client.Close()
	var r reader
	handle := func(_ context.Context, record naru.Record) error {
		r.add(record.Offset, record.Value)
		return nil
	}
	handleBatch := func(_ context.Context, records []naru.Record) error {
		for i := range records {
			r.add(records[i].Offset, records[i].Value)
		}
		return nil
	}
	switch topics := []string{topic}; load {
	case "consume-batches":
		check(client.ConsumeBatches(ctx, group, topics, batch, batchTimeout, handleBatch))
	case "consume-loop":
		check(client.Consume(ctx, group, topics, handle))
	case "jobs":
		check(client.Work(ctx, group, topics, handle))
	case "distant-writes":
		writeAtADistance(client)
	default:
		write(func(key, value []byte) {
			check(client.ProduceAsync(ctx, naru.Record{Topic: topic, Key: key, Value: value}, nil))
		}, func(key, value []byte) {
			must(client.Produce(ctx, naru.Record{Topic: topic, Key: key, Value: value}))
		}, client.Flush)
	}
}

// A fetchHook starts a reader's clock when franz-go sends its first Fetch request.
type fetchHook struct {
	reader *reader
	once   sync.Once
}

func (h *fetchHook) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	const fetchKey = 1
	if key == fetchKey {
		h.once.Do(func() { h.reader.report = startMeter(count) })
	}
}

func runFranz() {
	if strings.HasSuffix(load, "-writes") {
		// Idempotence and acks=all are the defaults. ProduceSync does not linger.
		codecs := map[string]kgo.CompressionCodec{"none": kgo.NoCompression(), "zstd": kgo.ZstdCompression()}
		client := must(kgo.NewClient(
			kgo.SeedBrokers(addresses...), kgo.ProducerBatchCompression(codecs[compression])))
		defer client.Close()
		write(func(key, value []byte) {
			client.Produce(ctx, &kgo.Record{Topic: topic, Key: key, Value: value}, nil)
		}, func(key, value []byte) {
			check(client.ProduceSync(ctx, &kgo.Record{Topic: topic, Key: key, Value: value}).FirstErr())
		}, client.Flush)
		return
	}
	var r reader
	client := must(kgo.NewClient(kgo.SeedBrokers(addresses...), kgo.ConsumerGroup(group),
		kgo.ConsumeTopics(topic), kgo.WithHooks(&fetchHook{reader: &r})))
	defer client.Close()
	limit := 0 // The usual loop takes everything that has been fetched.
	if load == "consume-batches" {
		limit = batch
	}
	for r.seen < count {
		fetches := client.PollRecords(ctx, limit)
		check(fetches.Err())
		fetches.EachRecord(func(record *kgo.Record) { r.add(record.Offset, record.Value) })
	}
}

func main() {
	for n := range keys {
		random := make([]byte, valueBytes)
		must(rand.Read(random))
		keys[n], values[n] = fmt.Appendf(nil, "key-%d", n), hex.AppendEncode(nil, random)[valueBytes:]
	}
	map[string]func(){"naru": runNaru, "franz-go": runFranz}[os.Args[1]]()
}
