package naru_test

import (
	"encoding/binary"
	"io"
	"slices"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"naru.dev/naru"
	"naru.dev/naru/narupb"
)

// A backlog is records that are produced at once, and the broker that they meet.
type backlog struct {
	records, valueBytes, headers int
	partitionOf                  func(index int) int
	bytesPerSecond               int
}

type traffic struct{ requests, rejections, maxBytes, maxElements int }

func (b backlog) write(t *testing.T, c *cluster) (seen traffic) {
	last := map[int32]int{}
	stored := map[[2]any]bool{} // by idempotency key and partition
	c.model = func(server grpc.ServerStream) error {
		for {
			var request narupb.ProduceRequest
			if err := server.RecvMsg(&request); err == io.EOF {
				return nil
			} else if err != nil {
				return err
			}
			size := proto.Size(&request)
			time.Sleep(time.Duration(size) * time.Second / time.Duration(b.bytesPerSecond))
			seen.requests, seen.maxBytes = seen.requests+1, max(seen.maxBytes, size)
			seen.maxElements = max(seen.maxElements, len(request.Records)*3*(1+b.headers))
			response, parts := &narupb.ProduceResponse{}, map[int32][]int{}
			for _, record := range request.Records {
				index := int(binary.BigEndian.Uint32(record.Key))
				partition := int32(b.partitionOf(index))
				parts[partition] = append(parts[partition], index)
				response.Records = append(response.Records, &narupb.RecordMetadata{Partition: partition})
			}
			for partition, indexes := range parts {
				if key := [2]any{request.IdempotencyKey, partition}; len(indexes)*b.valueBytes > 1<<20 {
					failure := &narupb.ProduceError{Partition: partition, Reason: "MESSAGE_TOO_LARGE"}
					response.Errors = append(response.Errors, failure)
					for _, m := range response.Records {
						if m.Partition == partition {
							m.Offset = -1
						}
					}
				} else if !stored[key] {
					if !slices.IsSorted(append([]int{last[partition]}, indexes...)) {
						t.Errorf("record %d is stored after %d", indexes[0], last[partition])
					}
					stored[key], last[partition] = true, slices.Max(indexes)
				}
			}
			if server.SendMsg(response); len(response.Errors) > 0 {
				seen.rejections++
				return status.Error(codes.InvalidArgument, "too large")
			}
		}
	}
	r := naru.Record{Topic: "t", Value: make([]byte, b.valueBytes), Headers: make([]naru.Header, b.headers)}
	for index := range uint32(b.records) {
		r.Key = binary.BigEndian.AppendUint32(nil, index)
		equal(t, c.ProduceAsync(t.Context(), r, nil), nil)
	}
	equal(t, c.Flush(t.Context()), nil)
	return seen
}

func TestRequestSize(t *testing.T) {
	const fast = 100 << 20
	among := func(partitions int) func(int) int { return func(i int) int { return i % partitions } }
	for name, test := range map[string]struct {
		backlog
		atMost traffic
	}{
		"one partition":   {backlog{2000, 10_000, 0, among(1), fast}, traffic{41, 0, 512 << 10, 1e5}},
		"four partitions": {backlog{2000, 10_000, 0, among(4), fast}, traffic{16, 0, 2 << 20, 1e5}},
		"many partitions": {backlog{2000, 10_000, 0, among(200), fast}, traffic{9, 0, 4 << 20, 1e5}},
		"tiny records":    {backlog{70_000, 0, 0, among(200), fast}, traffic{7, 0, 4 << 20, 1e5}},
		"many headers":    {backlog{1000, 0, 100, among(200), fast}, traffic{6, 0, 4 << 20, 1e5}},
		"a slow link":     {backlog{500, 10_000, 0, among(200), 200 << 10}, traffic{11, 0, 512 << 10, 1e5}},
		// Only the first of three runs meets rejections: three requests in flight, and their halves.
		"keys in runs": {
			backlog{6000, 10_000, 0, func(i int) int { return i % 200 * (1 - i/1000%2) }, fast},
			traffic{120, 9, 4 << 20, 1e5},
		},
	} {
		script(t, name, func(t *testing.T, c *cluster) {
			got, limit := test.write(t, c), test.atMost
			if got.requests > limit.requests || got.rejections > limit.rejections ||
				got.maxBytes > limit.maxBytes || got.maxElements > limit.maxElements {
				t.Errorf("got %+v, want at most %+v", got, limit)
			}
		})
	}
}
