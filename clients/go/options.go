package naru

import (
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"naru.dev/naru/narupb"
)

// A ProduceOption configures [Client.Produce] and [Client.ProduceAsync].
type ProduceOption interface{ route() route }

// A ConsumeOption configures [Client.Consume], [Client.ConsumeBatches] and [Client.NewConsumer].
type ConsumeOption interface{ consume(*consumeConfig) }

// A TailOption configures [Client.Tail].
type TailOption interface{ tail(*tailConfig) }

// A WorkOption configures [Client.Work].
type WorkOption interface{ work(*narupb.ReceiveStart) }

// A ReadOption is both a [ConsumeOption] and a [TailOption].
type ReadOption interface {
	ConsumeOption
	TailOption
}

type consumeConfig struct {
	*narupb.ConsumeStart
	notices
}

type tailConfig struct {
	*narupb.TailRequest
	notices
}

const (
	readCommitted = narupb.IsolationLevel_ISOLATION_LEVEL_READ_COMMITTED
	packedFormat  = narupb.RecordFormat_RECORD_FORMAT_PACKED
)

// ToPartition is a [ProduceOption] that chooses the partition, whatever the key.
type ToPartition int32

func (p ToPartition) route() route { return route{int32(p), true} }

// A Position is a place in a partition, for [Consumer.Seek]. As a [ReadOption], it is where reading
// starts in each partition, unless a group has committed offsets.
type Position struct{ pb *narupb.Position }

func (p Position) consume(s *consumeConfig) { s.AutoOffsetReset = p.pb }
func (p Position) tail(r *tailConfig)       { r.Position = p.pb }

// FromEarliest is the position of the first record.
func FromEarliest() Position {
	return Position{&narupb.Position{Position: &narupb.Position_Earliest{}}}
}

// FromLatest is the position after the existing records.
func FromLatest() Position {
	return Position{&narupb.Position{Position: &narupb.Position_Latest{}}}
}

// FromTime is the position of the first record at or after t.
func FromTime(t time.Time) Position {
	return Position{&narupb.Position{Position: &narupb.Position_TimestampMs{TimestampMs: t.UnixMilli()}}}
}

// FromOffset is the position of the record with an offset.
func FromOffset(offset int64) Position {
	return Position{&narupb.Position{Position: &narupb.Position_Offset{Offset: offset}}}
}

// Rack is a [ConsumeOption]: the consumer's client.rack. If the cluster enables it, records are
// fetched from a replica in that rack (KIP-392).
type Rack string

func (r Rack) consume(s *consumeConfig) { s.Rack = string(r) }

// ReadUncommitted includes the records of open and aborted transactions.
func ReadUncommitted() ReadOption {
	return isolation{narupb.IsolationLevel_ISOLATION_LEVEL_READ_UNCOMMITTED}
}

type isolation struct{ level narupb.IsolationLevel }

func (i isolation) consume(s *consumeConfig) { s.IsolationLevel = i.level }
func (i isolation) tail(r *tailConfig)       { r.IsolationLevel = i.level }

// UntilEnd stops at the end of the topic instead of waiting for new records. Combine it with
// [FromEarliest] or [FromTime].
func UntilEnd() TailOption { return untilEnd{} }

type untilEnd struct{}

func (untilEnd) tail(r *tailConfig) { r.UntilEnd = true }

// Concurrency is a [WorkOption]: how many handlers may run at once, from 1 (the default) to 1,000.
type Concurrency int32

func (n Concurrency) work(s *narupb.ReceiveStart) { s.CreditRecords = int32(n) }

// Attempts is a [WorkOption]: the attempts after which a record has failed for good, from 1 to 100.
// The value becomes a config of the group, for all its workers. A new queue has 10.
type Attempts int32

func (n Attempts) work(s *narupb.ReceiveStart) { s.Attempts = (*int32)(&n) }

// ProcessingTimeout is a [ConsumeOption] and a [WorkOption]: how long a handler may take before the
// broker delivers its record again. The default is five minutes.
type ProcessingTimeout time.Duration

func (t ProcessingTimeout) consume(s *consumeConfig)      { s.ProcessingTimeout = t.toProto() }
func (t ProcessingTimeout) work(s *narupb.ReceiveStart)   { s.ProcessingTimeout = t.toProto() }
func (t ProcessingTimeout) toProto() *durationpb.Duration { return durationpb.New(time.Duration(t)) }
