package naru

import (
	"cmp"
	"context"
	"crypto/rand"
	"slices"
	"time"

	"naru.dev/naru/narupb"
)

const progressInterval = 100 * time.Millisecond

// Consume joins a consumer group, and calls handle for one record at a time, in the order of each
// partition. A new group starts at the first record. Delivery is at least once: a record is
// processed when handle returns nil, and the most recent ones repeat after a broker failure.
// If records were lost, Consume logs the [Gap] and continues, unless [OnGap] decides otherwise.
//
// Consume runs until ctx ends, and returns nil, or until handle fails, and returns its error.
// In both cases it commits the processed records and leaves the group.
func (c *Client) Consume(
	ctx context.Context, group string, topics []string, handle Handler, opts ...ConsumeOption,
) error {
	// With the same member id, a new stream takes over the partitions of the former one at once.
	start := &narupb.ConsumeStart{
		Group: group, Topics: topics, AutoOffsetReset: earliest, MemberId: rand.Text(),
		IsolationLevel: readCommitted,
	}
	config := &consumeConfig{start, notices{c.logGap, c.logOpenTransaction}}
	for _, opt := range opts {
		opt.consume(config)
	}
	// The handler's error bypasses the retries, although it may be a gRPC status as well.
	var handlerErr error
	err := c.read(ctx, "consume in "+group, func(ctx context.Context, a *attempt) error {
		stream, err := narupb.NewConsumerServiceClient(a.conn).Consume(a.ctx)
		if err != nil {
			return err
		}
		a.detach()
		stream.Send(&narupb.ConsumeRequest{Frame: &narupb.ConsumeRequest_Start{Start: start}})
		m := &member{stream: stream, notices: config.notices, turn: time.Now()}
		frames := receiveAll(a, stream.Recv)
		defer leave(a, stream, frames, func(*narupb.ConsumeResponse) {})
		defer m.report()
		for ctx.Err() == nil && a.ctx.Err() == nil {
			// Frames come first, so that a revocation does not wait behind the queued records.
			if len(frames) > 0 || len(m.queue) == 0 {
				select {
				case frame := <-frames:
					handlerErr = m.apply(ctx, frame)
				case <-time.After(idleInterval):
					stream.Send(&narupb.ConsumeRequest{Frame: &narupb.ConsumeRequest_Idle{}})
				case <-ctx.Done():
				}
			} else {
				handlerErr = m.processNext(ctx, handle)
			}
			if handlerErr != nil {
				return ctx.Err()
			}
		}
		return cmp.Or(ctx.Err(), context.Cause(a.ctx))
	})
	if ctx.Err() != nil {
		return nil
	}
	return cmp.Or(err, handlerErr)
}

// A member is the state of one Consume stream. Nothing of it carries over to the next stream.
type member struct {
	stream   narupb.ConsumerService_ConsumeClient
	notices  notices
	queue    []*narupb.ConsumedBatch // unprocessed records; no batch is empty
	progress *narupb.PartitionOffset // unreported progress in the first batch, or nil
	turn     time.Time               // when the current turn began
}

func (m *member) apply(ctx context.Context, response *narupb.ConsumeResponse) error {
	switch frame := response.GetFrame().(type) {
	case *narupb.ConsumeResponse_Batch:
		if len(frame.Batch.Records) > 0 {
			m.queue = append(m.queue, frame.Batch)
		}
	case *narupb.ConsumeResponse_Gap:
		// The broker sends it only after the partition's earlier records are processed.
		g := frame.Gap
		if err := m.notices.gap(ctx, g); err != nil {
			return err
		}
		m.report()
		m.progress = &narupb.PartitionOffset{Topic: g.Topic, Partition: g.Partition, Offset: g.NextOffset}
		m.report()
	case *narupb.ConsumeResponse_OpenTransaction:
		return m.notices.openTransaction(ctx, frame.OpenTransaction)
	case *narupb.ConsumeResponse_Assigned:
		for _, p := range frame.Assigned.Partitions {
			m.drop(p.Topic, p.Partition)
		}
	case *narupb.ConsumeResponse_Revoking:
		m.report()
		for _, p := range frame.Revoking.Partitions {
			m.drop(p.Topic, p.Partition)
		}
		m.stream.Send(&narupb.ConsumeRequest{Frame: &narupb.ConsumeRequest_Released{
			Released: &narupb.Released{Partitions: frame.Revoking.Partitions},
		}})
	}
	return nil
}

func (m *member) drop(topic string, partition int32) {
	m.queue = slices.DeleteFunc(m.queue, func(b *narupb.ConsumedBatch) bool {
		return b.Topic == topic && b.Partition == partition
	})
	if m.progress.GetTopic() == topic && m.progress.GetPartition() == partition {
		m.progress = nil
	}
}

func (m *member) processNext(ctx context.Context, handle Handler) error {
	b := m.queue[0]
	r := fromProto(b.Topic, b.Partition, b.Records[0])
	if err := handle(ctx, r); err != nil {
		return err
	}
	m.progress = &narupb.PartitionOffset{Topic: r.Topic, Partition: r.Partition, Offset: r.Offset + 1}
	if b.Records = b.Records[1:]; len(b.Records) == 0 {
		m.queue = slices.Delete(m.queue, 0, 1)
	}
	turnOver := time.Since(m.turn) >= progressInterval
	if len(b.Records) == 0 || turnOver {
		m.report()
	}
	if turnOver {
		m.endTurn(r.Topic, r.Partition)
	}
	return nil
}

// endTurn moves a partition's batches behind the others, which need not wait for its backlog.
func (m *member) endTurn(topic string, partition int32) {
	var others, served []*narupb.ConsumedBatch
	for _, b := range m.queue {
		if b.Topic == topic && b.Partition == partition {
			served = append(served, b)
		} else {
			others = append(others, b)
		}
	}
	m.queue, m.turn = append(others, served...), time.Now()
}

func (m *member) report() {
	if m.progress == nil {
		return
	}
	m.stream.Send(&narupb.ConsumeRequest{Frame: &narupb.ConsumeRequest_Processed{
		Processed: &narupb.Processed{Offsets: []*narupb.PartitionOffset{m.progress}},
	}})
	m.progress = nil
}
