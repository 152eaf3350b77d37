package naru

import (
	"slices"
	"time"

	"naru.dev/naru/narupb"
)

const (
	maxRequestBytes = 4 << 20
	// Brokers reject a request with over 100,000 elements, of which a record or header has up to 3.
	maxRequestItems = 30_000
	// A broker reads no further ahead.
	maxInFlightBytes = 8 << 20
	// This keeps a slow link far from requestTimeout.
	budgetTime = 2 * time.Second
)

// A sizer decides how many batches are merged into a request that the broker partitions, and how
// much of such requests is in flight.
//
// Each partition stores one request's records per round trip, so the more partitions share a
// request, the larger it must be. The sizer aims at maxBatchBytes for the partition with the
// largest part, which leaves room below the default max.message.bytes of 1 MiB.
type sizer struct {
	// Both are 0 until a large request has had its response.
	target int // of a request's data
	budget int // the size of the batches that the stream completes in budgetTime

	halvings int // of maxRequestBytes
}

// mergeable counts the first batches that come nearest to the target. A large record stays alone,
// because its partition may reject it.
func (s *sizer) mergeable(batches []*batch) int {
	maxSize := min(s.budget, maxRequestBytes>>s.halvings)
	var size, items, dataBytes int
	for i, b := range batches {
		size, items, dataBytes = size+b.size, items+b.items, dataBytes+len(b.data)
		isBeyond := size > maxSize || items > maxRequestItems || dataBytes-len(b.data)/2 > s.target
		if isBeyond || b.isExplicit || b.size > maxBatchBytes {
			return i
		}
	}
	return len(batches)
}

// inFlightBytes admits a second request, and more only if the stream is fast. A backlog thus waits
// in the buffer, where it can still be merged.
func (s *sizer) inFlightBytes() int { return min(s.budget+maxBatchBytes*3/2, maxInFlightBytes) }

// observe learns from a response that has as many records as its request.
func (s *sizer) observe(r *request, response *narupb.ProduceResponse, elapsed time.Duration) {
	if r.isExplicit || r.batch.size < maxBatchBytes/2 {
		return
	}
	// If the keys come in runs, or the topic's limit is low, rejections must not recur.
	if r.batch.isMerged() && slices.ContainsFunc(response.Errors, isTooLarge) {
		s.halvings++
	}
	parts, largest := map[int32]int{}, 0
	for i, m := range response.Records {
		part := parts[m.Partition] + r.entries[i].size()
		parts[m.Partition], largest = part, max(largest, part)
	}
	s.target = scale(len(r.batch.data), maxBatchBytes, int64(largest))
	s.budget = scale(r.bytesInFlight, int64(budgetTime), int64(elapsed))
}

// scale multiplies a size by a fraction, up to the largest size that matters.
func scale(size int, numerator, denominator int64) int {
	return int(min(int64(size)*numerator/max(denominator, 1), maxInFlightBytes))
}

func isTooLarge(e *narupb.ProduceError) bool {
	return e.Reason == "MESSAGE_TOO_LARGE" || e.Reason == "RECORD_LIST_TOO_LARGE"
}
