package naru

import (
	"cmp"
	"fmt"
	"slices"
	"sync"

	"google.golang.org/protobuf/proto"

	"naru.dev/naru/narupb"
)

const (
	maxBufferBytes = 32 << 20
	maxBatchBytes  = 512 << 10
	// Brokers reject a request above 16 MiB with RESOURCE_EXHAUSTED, which would be retried.
	maxRecordBytes = 16<<20 - 1024
	// The overhead covers a record's framing, and keeps a request below the limit of 10,000 records.
	recordOverhead = 64
)

// A buffer holds the records that have no result yet.
type buffer struct {
	mu sync.Mutex
	// A queue, by topic, is never empty. Only its first batch is in flight, which keeps the order.
	queues map[string][]*batch
	size   int
	freed  chan struct{} // closed and replaced when size decreases
	err    error         // for Flush
}

// A batch is the records of one request.
type batch struct {
	request   *narupb.ProduceRequest
	callbacks []func(Metadata, error)
	size      int
	aborted   error         // set if an earlier batch has failed
	done      chan struct{} // closed after the callbacks
}

// enqueue buffers a request of one record, or returns a channel to wait on if the buffer is full.
func (c *Client) enqueue(
	request *narupb.ProduceRequest, done func(Metadata, error),
) (full <-chan struct{}, err error) {
	buf, size := &c.buffer, proto.Size(request.Records[0])+recordOverhead
	if size > maxRecordBytes {
		return nil, fmt.Errorf("naru: record must be <= %d bytes, got %d", maxRecordBytes, size)
	}
	buf.mu.Lock()
	defer buf.mu.Unlock()
	if c.lifetime.Err() != nil {
		return nil, ErrClosed
	}
	if buf.size >= maxBufferBytes {
		return buf.freed, nil
	}
	queue := buf.queues[request.Topic]
	b := lastWaiting(queue, request.Partition)
	if b != nil && b.accepts(request.Partition, size) {
		b.request.Records = append(b.request.Records, request.Records...)
	} else {
		b = &batch{request: request, done: make(chan struct{})}
		buf.queues[request.Topic] = append(queue, b)
	}
	b.callbacks = append(b.callbacks, done)
	b.size += size
	buf.size += size
	if len(queue) == 0 {
		go c.sendQueue(b)
	}
	return nil, nil
}

// lastWaiting returns the last unsent batch that may have records of the partition. A new record
// can pass those after it without changing the order of any partition.
func lastWaiting(queue []*batch, partition *int32) *batch {
	for i := len(queue) - 1; i > 0; i-- {
		if own := queue[i].request.Partition; own == nil || partition == nil || *own == *partition {
			return queue[i]
		}
	}
	return nil
}

func (b *batch) accepts(partition *int32, size int) bool {
	own := b.request.Partition
	samePartition := own == partition || own != nil && partition != nil && *own == *partition
	return samePartition && b.aborted == nil && b.size+size <= maxBatchBytes
}

// sendQueue sends the batches of a topic, starting with b, until none is left.
func (c *Client) sendQueue(b *batch) {
	for ; b != nil; b = c.buffer.pop(b) {
		outcomes := slices.Repeat([]outcome{{err: b.aborted}}, len(b.callbacks))
		if b.aborted == nil {
			if err := c.write(b.request, outcomes); err != nil {
				c.buffer.abort(b.request.Topic, err)
			}
		}
		for i, o := range outcomes {
			b.callbacks[i](o.Metadata, o.err)
		}
	}
}

// pop removes b from the head of its queue, and returns the next batch, if any.
func (buf *buffer) pop(b *batch) *batch {
	buf.mu.Lock()
	defer buf.mu.Unlock()
	close(b.done)
	buf.size -= b.size
	close(buf.freed)
	buf.freed = make(chan struct{})
	queue := buf.queues[b.request.Topic]
	if len(queue) == 1 {
		delete(buf.queues, b.request.Topic)
		return nil
	}
	queue[0] = nil
	buf.queues[b.request.Topic] = queue[1:]
	return queue[1]
}

// abort fails the batches that wait for a topic.
func (buf *buffer) abort(topic string, cause error) {
	buf.mu.Lock()
	defer buf.mu.Unlock()
	for _, b := range buf.queues[topic][1:] {
		b.aborted = fmt.Errorf("naru: not sent, because an earlier record failed: %v", cause)
	}
}

func (buf *buffer) keepError(_ Metadata, err error) {
	buf.mu.Lock()
	defer buf.mu.Unlock()
	buf.err = cmp.Or(buf.err, err)
}
