package naru

import (
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"naru.dev/naru/narupb"
)

const (
	progressInterval = 100 * time.Millisecond
	// Finished records of this size are reported at once, so that the broker refills its window.
	progressBytes = 512 << 10
)

// A member is the state of a group member, which outlives its streams. It queues the records of a
// stream. Those that the application has taken are outstanding until it finishes them, and are then
// unconfirmed until the group has committed them.
//
// A new stream starts at the committed offsets, which lag behind the application. The member
// acknowledges the records that it has already finished, instead of handing them out again. Except
// in a seek, it never chooses a position itself, so it cannot move a commit back or pass a gap.
type member struct {
	session
	progress map[topicPartition]*progress
	// Notices outlive their stream, because the next one would not report a recreated topic.
	notices     []*narupb.ConsumeResponse
	outstanding []span
	// Set if an application that handles the outstanding records one by one should stop early. It
	// is the only field that may be read without the consumer's lock.
	interrupted atomic.Bool
	unconfirmed map[topicPartition]int64 // the offset after the last finished record
	wantsCommit bool                     // whether someone waits for these, so auto-commit is too slow
	lost        *topicPartition          // a partition of the last finished records that cannot be committed
	seek        *seek
	turn        time.Time // when the current turn began
}

// A session is the state that ends with a stream.
type session struct {
	send                 func(*narupb.ConsumeRequest) error
	queue                []*queuedBatch          // has the outstanding records too; no batch is empty
	owned                map[topicPartition]bool // nil before the first assignment
	revoking             map[topicPartition]bool
	gaps                 map[topicPartition]*narupb.Gap // the last of each partition, until it is acknowledged
	unreported, reported map[topicPartition]int64
	unreportedBytes      int
	reportedAt           time.Time
	// The Commit frames that were sent, and how many of them the broker has responded to.
	commitsSent, commitsDone int
}

type topicPartition struct {
	topic     string
	partition int32
}

func (p topicPartition) String() string { return fmt.Sprintf("%s/%d", p.topic, p.partition) }

// A progress has the records of a partition that are finished, but may not be committed.
type progress struct {
	reported  int64 // the highest offset that this member has sent
	committed int64
	// The offset after the last finished record, by ConsumedBatch.Origin. The records that take over
	// these offsets after a truncation, or in a recreated topic, have another origin.
	ends map[string]int64
}

type queuedBatch struct {
	key          topicPartition
	records      recordList
	origin       string
	isWindowFull bool
	progress     *progress
	isDropped    bool // from the queue, with its stream or position
}

// isRepeat reports whether the next record was finished in an earlier delivery.
func (b *queuedBatch) isRepeat() bool {
	return b.records.len() > 0 && b.records.offset(0) < b.progress.ends[b.origin]
}

// A span is the first records of a batch.
type span struct {
	*queuedBatch
	count int
}

func newMember() *member {
	return &member{
		progress: map[topicPartition]*progress{}, unconfirmed: map[topicPartition]int64{},
		turn: time.Now(),
	}
}

func (m *member) attach(send func(*narupb.ConsumeRequest) error) {
	m.session = session{
		send: send, revoking: map[topicPartition]bool{}, gaps: map[topicPartition]*narupb.Gap{},
		unreported: map[topicPartition]int64{}, reported: map[topicPartition]int64{},
	}
}

func (m *member) detach() {
	m.dropBatches(func(*queuedBatch) bool { return true })
	m.session = session{}
	m.resetSeek()
}

func (m *member) apply(frame *consumeFrame) {
	switch f := frame.Frame.(type) {
	case *narupb.ConsumeResponse_Batch:
		m.addBatch(&queuedBatch{
			key: frame.records.topicPartition, records: frame.records,
			origin: f.Batch.Origin, isWindowFull: f.Batch.IsWindowFull,
		})
	case *narupb.ConsumeResponse_Gap:
		m.addGap(frame.ConsumeResponse)
	case *narupb.ConsumeResponse_OpenTransaction:
		m.addNotice(frame.ConsumeResponse)
	case *narupb.ConsumeResponse_AutoCommitted:
		for _, p := range f.AutoCommitted.Offsets {
			if key := (topicPartition{p.Topic, p.Partition}); !m.isSeeking(key) {
				m.confirm(key, p.Offset)
			}
		}
	case *narupb.ConsumeResponse_Committed:
		m.commitsDone++
		if s := m.seek; s != nil && s.commit == m.commitsDone && s.hasMoved {
			s.isDone, m.seek = true, nil
		}
	case *narupb.ConsumeResponse_Assigned:
		m.assign(f.Assigned.Partitions)
	case *narupb.ConsumeResponse_Revoking:
		for _, p := range f.Revoking.Partitions {
			m.revoking[topicPartition{p.Topic, p.Partition}] = true
		}
		m.interrupted.Store(true)
		m.report()
		m.release()
	case *narupb.ConsumeResponse_Revoked:
		for _, p := range f.Revoked.Partitions {
			m.revoke(topicPartition{p.Topic, p.Partition})
		}
	}
}

func (m *member) addBatch(b *queuedBatch) {
	if b.records.len() == 0 || m.isLeavingPosition(b.key) {
		return
	}
	b.progress = m.progressOf(b.key)
	m.queue = append(m.queue, b)
	if b.isRepeat() {
		m.skipRepeats(b.key)
		m.report()
	}
}

// addGap relies on the broker to send a gap only after the partition's earlier records are processed.
func (m *member) addGap(notice *narupb.ConsumeResponse) {
	gap := notice.GetGap()
	key := topicPartition{gap.Topic, gap.Partition}
	if m.isLeavingPosition(key) {
		return
	}
	// Records that no longer exist cannot be delivered again, so they need no commit.
	isDeleted := gap.Kind == narupb.GapKind_GAP_KIND_DELETED && m.unconfirmed[key] <= gap.NextOffset
	if isDeleted || gap.Kind == narupb.GapKind_GAP_KIND_RECREATED {
		delete(m.unconfirmed, key)
	}
	delete(m.progress, key)
	m.gaps[key] = gap
	m.addNotice(notice)
}

func (m *member) addNotice(notice *narupb.ConsumeResponse) {
	same := func(other *narupb.ConsumeResponse) bool { return proto.Equal(other, notice) }
	if !slices.ContainsFunc(m.notices, same) {
		m.notices = append(m.notices, notice)
	}
}

func (m *member) finishNotice(notice *narupb.ConsumeResponse) {
	m.notices = slices.DeleteFunc(m.notices, func(n *narupb.ConsumeResponse) bool { return n == notice })
	if g := notice.GetGap(); g != nil {
		if key := (topicPartition{g.Topic, g.Partition}); proto.Equal(m.gaps[key], g) {
			delete(m.gaps, key)
			m.unreported[key] = g.NextOffset
			m.report()
		}
	}
}

// available counts the queued records up to a limit, and reports whether they fill a window.
func (m *member) available(limit int) (count int, isWindowFull bool) {
	for _, b := range m.queue {
		count, isWindowFull = count+b.records.len(), isWindowFull || b.isWindowFull
		if count >= limit {
			return limit, isWindowFull
		}
	}
	return count, isWindowFull
}

// take makes the first count queued records outstanding, and appends them to records.
func (m *member) take(records []Record, count int) []Record {
	m.interrupted.Store(false)
	records = slices.Grow(records, count)
	for i := 0; count > 0; i++ {
		b := m.queue[i]
		n := min(count, b.records.len())
		m.outstanding, records = append(m.outstanding, span{b, n}), b.records.appendTo(records, n)
		count -= n
	}
	return records
}

// finish finishes the first count outstanding records, which are then unreported. The others can be
// taken again.
func (m *member) finish(count int) {
	m.wantsCommit = false
	if count > 0 && len(m.outstanding) > 0 {
		m.lost = nil
	}
	var last *queuedBatch
	for _, s := range m.outstanding {
		if n := min(count, s.count); n > 0 {
			m.finishSpan(span{s.queuedBatch, n})
			count, last = count-n, s.queuedBatch
		}
	}
	clear(m.outstanding)
	m.outstanding = m.outstanding[:0]
	if last != nil && time.Since(m.turn) >= progressInterval {
		m.endTurn(last.key)
	}
	m.release()
}

func (m *member) finishSpan(s span) {
	end := s.records.offset(s.count-1) + 1
	if s.origin != "" {
		s.progress.ends[s.origin] = end
	}
	if s.isDropped {
		m.skipRepeats(s.key)
	} else {
		m.unreported[s.key] = end
		m.unreportedBytes += s.count * s.records.meanBytes
		if s.records.skip(s.count); s.records.len() == 0 {
			m.dequeue(s.queuedBatch)
		}
	}
	switch {
	case s.progress != m.progress[s.key] || end <= s.progress.committed && !s.isDropped:
		// A gap or a reset has made the offset meaningless.
	case end <= s.progress.committed || m.owned != nil && !m.owned[s.key]:
		m.lose(s.key)
	default:
		m.unconfirmed[s.key] = end
	}
}

// skipRepeats stops at the first unfinished record, because an acknowledgement covers all before it.
func (m *member) skipRepeats(key topicPartition) {
	for _, b := range m.queue {
		if b.key != key {
			continue
		}
		for b.isRepeat() {
			m.unreported[key] = b.records.offset(0) + 1
			b.records.skip(1)
		}
		if b.records.len() > 0 {
			break
		}
	}
	m.queue = slices.DeleteFunc(m.queue, func(b *queuedBatch) bool { return b.records.len() == 0 })
}

// dequeue takes a time that grows with the batch's position, which is usually 0.
func (m *member) dequeue(b *queuedBatch) {
	copy(m.queue[1:], m.queue[:slices.Index(m.queue, b)])
	m.queue[0], m.queue = nil, m.queue[1:]
}

// endTurn moves a partition's batches behind the others, which need not wait for its backlog.
func (m *member) endTurn(key topicPartition) {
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

func (m *member) progressOf(key topicPartition) *progress {
	if m.progress[key] == nil {
		m.progress[key] = &progress{ends: map[string]int64{}}
	}
	return m.progress[key]
}

// confirm records the group's committed offset.
func (m *member) confirm(key topicPartition, offset int64) {
	if end := m.unconfirmed[key]; end <= offset && end > m.progressOf(key).reported {
		// This member has not reported its records, so another one has handled them too.
		m.lose(key)
	} else if end <= offset {
		delete(m.unconfirmed, key)
	}
	// A commit from before a truncation says nothing about the records that follow the gap.
	if m.gaps[key] == nil {
		p := m.progressOf(key)
		p.committed = offset
		maps.DeleteFunc(p.ends, func(_ string, end int64) bool { return end <= offset })
	}
}

func (m *member) lose(key topicPartition) {
	delete(m.unconfirmed, key)
	m.lost = &key
}

func (m *member) assign(partitions []*narupb.PartitionOffset) {
	if m.owned == nil {
		m.owned = map[topicPartition]bool{}
		defer func() {
			for key := range m.unconfirmed {
				if !m.owned[key] {
					m.lose(key)
				}
			}
		}()
	}
	for _, p := range partitions {
		key := topicPartition{p.Topic, p.Partition}
		m.owned[key] = true
		m.drop(key)
		isSought := m.isSeeking(key)
		if isSought {
			// A repetition on another stream must not resolve "latest" again.
			m.seek.hasMoved, m.seek.to = true, FromOffset(p.Offset).pb
			m.notices = slices.DeleteFunc(m.notices, func(n *narupb.ConsumeResponse) bool {
				return n.GetGap().GetTopic() == key.topic && n.GetGap().GetPartition() == key.partition
			})
		} else {
			delete(m.revoking, key)
		}
		// If the group was moved back, the records are to be processed again.
		if isSought || p.Offset < m.progressOf(key).committed {
			delete(m.progress, key)
			delete(m.unconfirmed, key)
		}
		m.confirm(key, p.Offset)
	}
	m.sendSeek()
}

// release gives up the partitions that are being revoked, unless records are outstanding.
func (m *member) release() {
	if len(m.revoking) == 0 || len(m.outstanding) > 0 {
		return
	}
	m.report()
	released := &narupb.Released{}
	for key := range m.revoking {
		m.drop(key)
		partition := &narupb.TopicPartition{Topic: key.topic, Partition: key.partition}
		released.Partitions = append(released.Partitions, partition)
	}
	clear(m.revoking)
	m.send(&narupb.ConsumeRequest{Frame: &narupb.ConsumeRequest_Released{Released: released}})
}

// revoke ends the ownership of a partition. The broker commits the reported offset afterwards.
func (m *member) revoke(key topicPartition) {
	if m.unconfirmed[key] > m.reported[key] {
		m.lose(key)
	}
	m.drop(key)
	delete(m.owned, key)
	delete(m.revoking, key)
	delete(m.reported, key)
	if m.isSeeking(key) {
		m.resetSeek()
	}
}

// drop forgets what the stream has delivered of a partition.
func (m *member) drop(key topicPartition) {
	m.dropBatches(func(b *queuedBatch) bool { return b.key == key })
	delete(m.gaps, key)
	delete(m.unreported, key)
}

func (m *member) dropBatches(matches func(*queuedBatch) bool) {
	m.queue = slices.DeleteFunc(m.queue, func(b *queuedBatch) bool {
		b.isDropped = matches(b)
		return b.isDropped
	})
	m.interrupted.Store(true)
}

// reportDelay returns how long the progress may stay unreported while the application is busy.
func (m *member) reportDelay() time.Duration {
	if m.unreportedBytes >= progressBytes {
		return 0
	}
	return progressInterval - time.Since(m.reportedAt)
}

// report sends the progress that the broker does not have yet.
func (m *member) report() {
	if len(m.unreported) == 0 {
		return
	}
	processed := &narupb.Processed{}
	for key, offset := range m.unreported {
		entry := &narupb.PartitionOffset{Topic: key.topic, Partition: key.partition, Offset: offset}
		processed.Offsets, m.reported[key] = append(processed.Offsets, entry), offset
		p := m.progressOf(key)
		p.reported = max(p.reported, offset)
	}
	clear(m.unreported)
	m.unreportedBytes, m.reportedAt = 0, time.Now()
	m.send(&narupb.ConsumeRequest{Frame: &narupb.ConsumeRequest_Processed{Processed: processed}})
	if m.wantsCommit && len(m.unconfirmed) > 0 {
		m.sendCommit()
	}
}

// requestCommit commits the unconfirmed records now, or once a stream has delivered them again.
func (m *member) requestCommit() {
	m.report()
	m.wantsCommit = len(m.unconfirmed) > 0
	if m.wantsCommit && len(m.reported) > 0 {
		m.sendCommit()
	}
}

func (m *member) sendCommit() {
	m.commitsSent++
	m.send(&narupb.ConsumeRequest{Frame: &narupb.ConsumeRequest_Commit{}})
}
