package naru

import (
	"context"
	"time"

	"naru.dev/naru/narupb"
)

// A Record is an entry of a topic. A nil key or value is null, which differs from an empty one.
//
// The records that a consumer or [Client.Tail] has fetched together share their memory, so copy the
// keys and values that you keep for long.
type Record struct {
	Topic   string
	Key     []byte // chooses the partition, as in Kafka's Java client
	Value   []byte
	Headers []Header
	Time    time.Time // if zero, the time at which the broker receives the record

	// Readers set the following fields. Producing ignores them, so a record can be forwarded.
	Metadata
	DeliveryCount int // in Work, 1 for the first attempt
}

// A Header is a name and a value. Names may repeat within a record.
type Header struct {
	Name  string
	Value []byte
}

// Metadata locates a record in its topic.
type Metadata struct {
	Partition int32
	Offset    int64
}

// A Handler processes a record, and may retain it.
type Handler func(ctx context.Context, r Record) error

func fromProto(topic string, partition int32, pb *narupb.Record) Record {
	r := Record{Topic: topic, Key: pb.Key, Value: pb.Value, Metadata: Metadata{partition, pb.Offset}}
	r.Time = time.UnixMilli(pb.GetTimestampMs())
	for _, h := range pb.Headers {
		r.Headers = append(r.Headers, Header{h.Name, h.Value})
	}
	return r
}
