package naru

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
)

const (
	maxBufferBytes = 32 << 20
	maxBatchBytes  = 512 << 10
	// Brokers reject a request above 16 MiB with RESOURCE_EXHAUSTED, which would be retried.
	maxRecordBytes = 16<<20 - 1024
	// The overhead covers a record's entry.
	recordOverhead = 64
	// This keeps a batch below maxRequestItems.
	headerOverhead = 16
)

// A buffer holds the records that have no result yet.
type buffer struct {
	mu       sync.Mutex
	queues   map[string]*topicQueue // each has a running writer
	size     int
	freed    broadcast // when size decreases
	isClosed bool
	err      error // for Flush
}

// A topicQueue has the batches that a topic's writer has not taken yet.
type topicQueue struct {
	waiting []*batch
	due     int             // how many of them need not wait for more records
	done    <-chan struct{} // of the last batch, even if it is taken
	wakeups chan struct{}   // for the writer
}

// A route tells which partition the records of a request go to.
type route struct {
	partition  int32
	isExplicit bool // otherwise the broker chooses by key
}

// enqueue buffers a record, or returns a channel to wait on if the buffer is full.
func (c *Client) enqueue(
	r *Record, to route, done func(Metadata, error),
) (full <-chan struct{}, err error) {
	buf, encodedSize := &c.buffer, r.encodedSize()
	size := encodedSize + recordOverhead + len(r.Headers)*headerOverhead
	if size > maxRecordBytes {
		return nil, fmt.Errorf("naru: record must be <= %d bytes, got %d", maxRecordBytes, size)
	}
	buf.mu.Lock()
	defer buf.mu.Unlock()
	if buf.isClosed {
		return nil, ErrClosed
	}
	if buf.size >= maxBufferBytes {
		return buf.freed.next(), nil
	}
	q := buf.queues[r.Topic]
	if q == nil {
		q = &topicQueue{wakeups: make(chan struct{}, 1)}
		buf.queues[r.Topic] = q
		go (&writer{client: c, topic: r.Topic, queue: q}).run()
	}
	b := q.batchFor(to, size)
	start := len(b.data)
	b.data = r.appendTo(b.data, encodedSize)
	b.entries = append(b.entries, entry{start: int32(start), end: int32(len(b.data)), done: done})
	b.size, b.items = b.size+size, b.items+1+len(r.Headers)
	buf.size += size
	return nil, nil
}

// batchFor returns a batch with room for a record. The record may pass the batches of other
// partitions, because that changes the order of none.
func (q *topicQueue) batchFor(to route, size int) *batch {
	var dataSize, entryCount int
	for i := len(q.waiting) - 1; i >= 0; i-- {
		last := q.waiting[i]
		if last.isExplicit && to.isExplicit && last.route != to {
			continue
		}
		if last.route == to && last.size+size <= maxBatchBytes {
			return last
		}
		q.due = max(q.due, i+1)
		if last.route == to && last.size <= maxBatchBytes {
			// The next batch is likely to fill up too. Growing it step by step would copy it often.
			dataSize, entryCount = len(last.data)+len(last.data)/16, len(last.entries)+len(last.entries)/16
		}
		break
	}
	b := &batch{route: to, done: []chan struct{}{make(chan struct{})}}
	b.data, b.entries = make([]byte, 0, dataSize), make([]entry, 0, entryCount)
	q.waiting, q.done = append(q.waiting, b), b.done[0]
	if size >= maxBatchBytes {
		q.due = len(q.waiting)
	}
	notify(q.wakeups)
	return b
}

// take removes the first batch of a queue if it is due, and those that can be merged with it. With
// flush, all waiting batches become due.
func (buf *buffer) take(q *topicQueue, flush bool, s *sizer) (taken []*batch, hasMore bool) {
	buf.mu.Lock()
	defer buf.mu.Unlock()
	if flush {
		q.due = len(q.waiting)
	}
	count := min(q.due, max(s.mergeable(q.waiting[:q.due]), 1))
	taken = slices.Clone(q.waiting[:count])
	clear(q.waiting[:count])
	q.waiting, q.due = q.waiting[count:], q.due-count
	return taken, len(q.waiting) > 0
}

// retire removes a topic's queue if it is empty. A later record then starts a new writer.
func (buf *buffer) retire(topic string) bool {
	buf.mu.Lock()
	defer buf.mu.Unlock()
	if len(buf.queues[topic].waiting) > 0 {
		return false
	}
	delete(buf.queues, topic)
	return true
}

// free returns the space of a batch whose callbacks have run.
func (buf *buffer) free(b *batch) {
	buf.mu.Lock()
	defer buf.mu.Unlock()
	buf.size -= b.size
	buf.freed.notify()
	for _, done := range b.done {
		close(done)
	}
}

func (buf *buffer) keepError(err error) {
	buf.mu.Lock()
	defer buf.mu.Unlock()
	buf.err = cmp.Or(buf.err, err)
}

func (buf *buffer) close() {
	buf.mu.Lock()
	defer buf.mu.Unlock()
	buf.isClosed = true
	buf.freed.notify()
}
