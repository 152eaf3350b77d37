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
	// A request is sized for at most this time, so that a slow link stays far from requestTimeout.
	maxRequestTime = time.Second
)

// A sizer decides how many batches are merged into a request that the broker partitions.
//
// Each partition stores one request's records per round trip, so the more partitions share a
// request, the larger it must be. The sizer aims at maxBatchBytes for the partition with the largest
// part, which leaves room below the default max.message.bytes of 1 MiB.
type sizer struct {
	bytes    int // 0 until a large request has had its response
	halvings int // of maxRequestBytes
}

// observe learns from a response that has as many records as its request.
func (s *sizer) observe(r *request, response *narupb.ProduceResponse, elapsed time.Duration) {
	size := r.batch.size
	if r.isExplicit || size < maxBatchBytes/2 {
		return
	}
	// If the keys come in runs, or the topic's limit is low, rejections must not recur.
	if r.batch.isMerged() && slices.ContainsFunc(response.Errors, isTooLarge) {
		s.halvings++
	}
	parts := map[int32]int{}
	largest := 1
	for i, m := range response.Records {
		part := parts[m.Partition] + r.entries[i].size()
		parts[m.Partition], largest = part, max(largest, part)
	}
	bySpread := float64(maxBatchBytes) * float64(len(r.batch.data)) / float64(largest)
	byTime := float64(r.bytesInFlight) * float64(maxRequestTime) / float64(max(elapsed, 1))
	s.bytes = max(int(min(bySpread, byTime, float64(int(maxRequestBytes)>>s.halvings))), 1)
}

func isTooLarge(e *narupb.ProduceError) bool {
	return e.Reason == "MESSAGE_TOO_LARGE" || e.Reason == "RECORD_LIST_TOO_LARGE"
}
