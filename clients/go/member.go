package naru

import (
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"naru.dev/naru/narupb"
)

const progressInterval = 100 * time.Millisecond

// A member is the state of a group member, which outlives its streams. It turns frames into items.
// The application takes one item at a time, and finishes it.
//
// A new stream starts at the committed offsets, which lag behind the application. The member
// acknowledges the records that it has already finished, instead of handing them out again. It never
// chooses a position itself, so it cannot move a commit back or pass a gap.
type member struct {
	session
	progress map[topicPartition]*progress
	// Notices outlive their stream, because the next one would not report a recreated topic.
	notices []*narupb.ConsumeResponse
	running *queuedBatch // has the record that the application has taken, or is nil
	turn    time.Time    // when the current turn began
}

// A session is the state that ends with a stream.
type session struct {
	send       func(*narupb.ConsumeRequest) error
	queue      []*queuedBatch // no batch is empty
	revoking   map[topicPartition]bool
	gaps       map[topicPartition]*narupb.Gap // the last of each partition, until it is acknowledged
	unreported map[topicPartition]int64
}

// An item is a notice or, if that is nil, a record.
type item struct {
	notice *narupb.ConsumeResponse
	record Record
}

type topicPartition struct {
	topic     string
	partition int32
}

// A progress has the records of a partition that are finished, but may not be committed.
type progress struct {
	committed int64
	// The offset after the last finished record, by ConsumedBatch.Origin. The records that take over
	// these offsets after a truncation, or in a recreated topic, have another origin.
	ends map[string]int64
}

func (p *progress) commit(offset int64) {
	p.committed = max(p.committed, offset)
	maps.DeleteFunc(p.ends, func(_ string, end int64) bool { return end <= offset })
}

type queuedBatch struct {
	*narupb.ConsumedBatch
	key      topicPartition
	progress *progress
}

// isRepeat reports whether the next record was finished in an earlier delivery.
func (b *queuedBatch) isRepeat() bool {
	return len(b.Records) > 0 && b.Records[0].Offset < b.progress.ends[b.Origin]
}

func newMember() *member {
	return &member{progress: map[topicPartition]*progress{}, turn: time.Now()}
}

func (m *member) attach(send func(*narupb.ConsumeRequest) error) {
	m.session = session{
		send: send, revoking: map[topicPartition]bool{},
		gaps: map[topicPartition]*narupb.Gap{}, unreported: map[topicPartition]int64{},
	}
}

func (m *member) detach() { m.session = session{} }

func (m *member) apply(response *narupb.ConsumeResponse) {
	switch frame := response.GetFrame().(type) {
	case *narupb.ConsumeResponse_Batch:
		key := topicPartition{frame.Batch.Topic, frame.Batch.Partition}
		b := &queuedBatch{frame.Batch, key, m.progressOf(key)}
		if len(b.Records) > 0 {
			m.queue = append(m.queue, b)
		}
		if b.isRepeat() {
			m.skipRepeats(key)
		}
	case *narupb.ConsumeResponse_Gap:
		// The broker sends it only after the partition's earlier records are processed.
		key := topicPartition{frame.Gap.Topic, frame.Gap.Partition}
		delete(m.progress, key)
		m.progressOf(key).commit(frame.Gap.NextOffset)
		m.gaps[key] = frame.Gap
		m.addNotice(response)
	case *narupb.ConsumeResponse_OpenTransaction:
		m.addNotice(response)
	case *narupb.ConsumeResponse_AutoCommitted:
		for _, p := range frame.AutoCommitted.Offsets {
			m.progressOf(topicPartition{p.Topic, p.Partition}).commit(p.Offset)
		}
	case *narupb.ConsumeResponse_Assigned:
		for _, p := range frame.Assigned.Partitions {
			m.assign(topicPartition{p.Topic, p.Partition}, p.Offset)
		}
	case *narupb.ConsumeResponse_Revoking:
		for _, p := range frame.Revoking.Partitions {
			m.revoking[topicPartition{p.Topic, p.Partition}] = true
		}
		if m.running == nil {
			m.release()
		}
	}
}

func (m *member) take() (it item, ok bool) {
	if len(m.notices) > 0 {
		it.notice, m.notices = m.notices[0], m.notices[1:]
		return it, true
	}
	if len(m.queue) == 0 {
		return it, false
	}
	b := m.queue[0]
	m.running, it.record = b, fromProto(b.Topic, b.Partition, b.Records[0])
	return it, true
}

func (m *member) finish(it item) {
	if it.notice == nil {
		m.finishRecord(it.record.Offset + 1)
	} else if g := it.notice.GetGap(); g != nil {
		if key := (topicPartition{g.Topic, g.Partition}); proto.Equal(m.gaps[key], g) {
			delete(m.gaps, key)
			m.unreported[key] = g.NextOffset
			m.report()
		}
	}
}

func (m *member) finishRecord(nextOffset int64) {
	b := m.running
	m.running = nil
	if b.Origin != "" {
		b.progress.ends[b.Origin] = nextOffset
	}
	if len(m.queue) > 0 && m.queue[0] == b {
		m.unreported[b.key] = nextOffset
		if b.Records = b.Records[1:]; len(b.Records) == 0 {
			m.queue = slices.Delete(m.queue, 0, 1)
			m.report()
		}
	} else {
		m.skipRepeats(b.key)
	}
	if time.Since(m.turn) >= progressInterval {
		m.endTurn(b.key)
	}
	if len(m.revoking) > 0 {
		m.release()
	}
}

// skipRepeats stops at the first unfinished record, because an acknowledgement covers all before it.
func (m *member) skipRepeats(key topicPartition) {
	for _, b := range m.queue {
		if b.key != key {
			continue
		}
		for b.isRepeat() {
			m.unreported[key], b.Records = b.Records[0].Offset+1, b.Records[1:]
		}
		if len(b.Records) > 0 {
			break
		}
	}
	m.queue = slices.DeleteFunc(m.queue, func(b *queuedBatch) bool { return len(b.Records) == 0 })
	m.report()
}

// endTurn moves a partition's batches behind the others, which need not wait for its backlog.
func (m *member) endTurn(key topicPartition) {
	m.report()
	var others, served []*queuedBatch
	for _, b := range m.queue {
		if b.key == key {
			served = append(served, b)
		} else {
			others = append(others, b)
		}
	}
	m.queue, m.turn = append(others, served...), time.Now()
}

func (m *member) addNotice(notice *narupb.ConsumeResponse) {
	same := func(other *narupb.ConsumeResponse) bool { return proto.Equal(other, notice) }
	if !slices.ContainsFunc(m.notices, same) {
		m.notices = append(m.notices, notice)
	}
}

func (m *member) progressOf(key topicPartition) *progress {
	if m.progress[key] == nil {
		m.progress[key] = &progress{ends: map[string]int64{}}
	}
	return m.progress[key]
}

func (m *member) assign(key topicPartition, offset int64) {
	m.drop(key)
	// Someone has moved the group back, so that the records are processed again.
	if offset < m.progressOf(key).committed {
		delete(m.progress, key)
	}
	m.progressOf(key).commit(offset)
}

func (m *member) release() {
	m.report()
	released := &narupb.Released{}
	for key := range m.revoking {
		m.drop(key)
		partition := &narupb.TopicPartition{Topic: key.topic, Partition: key.partition}
		released.Partitions = append(released.Partitions, partition)
	}
	m.send(&narupb.ConsumeRequest{Frame: &narupb.ConsumeRequest_Released{Released: released}})
}

func (m *member) drop(key topicPartition) {
	m.queue = slices.DeleteFunc(m.queue, func(b *queuedBatch) bool { return b.key == key })
	delete(m.revoking, key)
	delete(m.gaps, key)
	delete(m.unreported, key)
}

// report sends the progress that the broker does not have yet.
func (m *member) report() {
	for key, offset := range m.unreported {
		entry := &narupb.PartitionOffset{Topic: key.topic, Partition: key.partition, Offset: offset}
		m.send(&narupb.ConsumeRequest{Frame: &narupb.ConsumeRequest_Processed{
			Processed: &narupb.Processed{Offsets: []*narupb.PartitionOffset{entry}},
		}})
	}
	clear(m.unreported)
}
