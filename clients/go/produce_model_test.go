package naru_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"naru.dev/naru"
	"naru.dev/naru/narupb"
)

const modelPartitions = 3

// A model is a cluster that keeps the promises of producer.proto, and no others.
type model struct {
	mu          sync.Mutex
	random      *rand.Rand
	faultRate   float64
	isLimitLive bool // whether the limit changes, so that a retry may be rejected
	limit       int  // on the records that a request has for one partition
	logs        [modelPartitions][]string
	stored      [modelPartitions]map[string]storedBatch // by idempotency key
	seen        *coverage
	streams     sync.WaitGroup
}

// A coverage tells which cases the runs have reached.
type coverage struct {
	isPipelined, isMerged bool
	isPartlySkipped       bool // a request has written one partition, and skipped a failed one
}

type storedBatch struct {
	values []string
	offset int
}

func (m *model) intN(n int) int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.random.IntN(n)
}

func (m *model) hasFault() bool { return float64(m.intN(1000)) < 1000*m.faultRate }

// serve may end a stream early. Its requests then still run, as on a broker that was frozen.
func (m *model) serve(server grpc.ServerStream) error {
	requests, result := make(chan *narupb.ProduceRequest, 100), make(chan error, 2)
	go func() {
		defer close(requests)
		for r := new(narupb.ProduceRequest); server.RecvMsg(r) == nil; r = new(narupb.ProduceRequest) {
			requests <- r
		}
	}()
	m.streams.Go(func() {
		var failure error
		failed, isSilent := map[int32]bool{}, false
		for r := range requests {
			if !isSilent && m.hasFault() {
				if isSilent = true; m.intN(2) == 0 {
					result <- status.Error(codes.Unavailable, "the stream has broken")
				}
			}
			delay := 10 * time.Millisecond
			if isSilent {
				delay *= time.Duration(m.intN(2) * m.intN(100))
			}
			time.Sleep(delay)
			response, err := m.write(r, failed, len(requests))
			if !isSilent {
				server.SendMsg(response)
			}
			if failure == nil {
				failure = err
			}
			// Any number of the later requests may have been started before the failure.
			if failure != nil && (len(requests) == 0 || m.intN(4) == 0) {
				break
			}
		}
		if !isSilent {
			result <- failure
		}
	})
	select {
	case err := <-result:
		return err
	case <-server.Context().Done():
		return nil
	}
}

func (m *model) write(
	r *narupb.ProduceRequest, failed map[int32]bool, queued int,
) (response *narupb.ProduceResponse, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.seen.isPipelined = m.seen.isPipelined || queued > 0
	m.seen.isMerged = m.seen.isMerged || proto.Size(r) > 600<<10
	var hasWritten, hasSkipped bool
	if m.isLimitLive && m.random.IntN(10) == 0 {
		m.limit = 1 + m.random.IntN(20)
	}
	response = &narupb.ProduceResponse{Records: make([]*narupb.RecordMetadata, len(r.Records))}
	var indexes [modelPartitions][]int
	for i, record := range r.Records {
		partition := int32(record.Key[0]) % modelPartitions
		if r.Partition != nil {
			partition = *r.Partition
		}
		indexes[partition] = append(indexes[partition], i)
	}
	for p := range int32(modelPartitions) {
		if len(indexes[p]) == 0 {
			continue
		}
		offset, failure := 0, &narupb.ProduceError{Reason: "OPERATION_NOT_ATTEMPTED", IsRetriable: true}
		if !failed[p] {
			offset, failure = m.append(p, r, indexes[p])
		}
		hasWritten, hasSkipped = hasWritten || failure == nil, hasSkipped || failed[p]
		for n, i := range indexes[p] {
			response.Records[i] = &narupb.RecordMetadata{Partition: p, Offset: int64(offset + n)}
			if failure != nil {
				response.Records[i].Offset = -1
			}
		}
		if failure != nil {
			failure.Partition, failed[p], response.Errors = p, true, append(response.Errors, failure)
			if failure.IsRetriable {
				err = status.Error(codes.Unavailable, failure.Reason)
			} else if err == nil {
				err = status.Error(codes.InvalidArgument, failure.Reason)
			}
		}
	}
	m.seen.isPartlySkipped = m.seen.isPartlySkipped || hasWritten && hasSkipped
	return response, err
}

// append validates a batch before it looks for a duplicate, as a leader does.
func (m *model) append(p int32, r *narupb.ProduceRequest, indexes []int) (int, *narupb.ProduceError) {
	var values []string
	invalid := &narupb.ProduceError{Reason: "INVALID_RECORD"}
	isTooLarge := len(indexes) > m.limit
	for _, i := range indexes {
		value := strings.TrimRight(string(r.Records[i].Value), "\x00")
		values, isTooLarge = append(values, value), isTooLarge || strings.HasSuffix(value, "large")
		if strings.HasSuffix(value, "invalid") && len(invalid.RecordErrors) < 2 {
			invalid.RecordErrors = append(invalid.RecordErrors, &narupb.RecordError{Index: int32(i)})
		}
	}
	earlier, isKnown := m.stored[p][r.IdempotencyKey]
	switch {
	case m.random.Float64() < m.faultRate/2:
		return 0, &narupb.ProduceError{Reason: "NOT_ENOUGH_REPLICAS", IsRetriable: true}
	case isTooLarge:
		return 0, &narupb.ProduceError{Reason: "MESSAGE_TOO_LARGE"}
	case len(invalid.RecordErrors) > 0:
		return 0, invalid
	case isKnown && !slices.Equal(earlier.values, values):
		return 0, &narupb.ProduceError{Reason: "INVALID_REQUEST"}
	case !isKnown:
		earlier = storedBatch{values, len(m.logs[p])}
		m.stored[p][r.IdempotencyKey], m.logs[p] = earlier, append(m.logs[p], values...)
	}
	if m.random.Float64() < m.faultRate/2 {
		return 0, &narupb.ProduceError{Reason: "REQUEST_TIMED_OUT", IsRetriable: true, IsOutcomeUnknown: true}
	}
	return earlier.offset, nil
}

// The oracle compares only what the application has seen with the logs.
func TestProducerAgainstModel(t *testing.T) {
	var seen coverage
	const runs = 60
	for seed := range uint64(runs) {
		script(t, fmt.Sprint("seed ", seed), func(t *testing.T, c *cluster) {
			random := rand.New(rand.NewPCG(seed, 0))
			m := &model{
				random: rand.New(rand.NewPCG(seed, 1)), faultRate: float64(seed%3) / 20,
				isLimitLive: seed%4 == 0, limit: 4 << random.IntN(6), seen: &seen,
			}
			for p := range m.stored {
				m.stored[p] = map[string]storedBatch{}
			}
			c.model = m.serve
			c.health.Store(new(string))
			badPercent, explicitPercent := 4*random.IntN(3), 50*random.IntN(3)
			// A backlog of bulky records makes the writer merge its batches.
			isBulky := seed%5 == 0
			if isBulky {
				explicitPercent /= 25
			}

			type call struct {
				value     string
				partition int32
				isBad     bool
				result
			}
			var calls, reported []*call
			for i := range 150 {
				key := byte(random.IntN(256))
				cl := &call{value: fmt.Sprint(i), partition: int32(key) % modelPartitions}
				var opts []naru.ProduceOption
				if random.IntN(100) < explicitPercent {
					cl.partition = random.Int32N(modelPartitions)
					opts = append(opts, naru.ToPartition(cl.partition))
				}
				if cl.isBad = random.IntN(100) < badPercent; cl.isBad {
					cl.value += []string{" invalid", " large"}[random.IntN(2)]
				}
				record := naru.Record{Topic: "t", Key: []byte{key}, Value: []byte(cl.value)}
				if isBulky {
					record.Value = append(record.Value, make([]byte, 30<<10)...)
				} else if random.IntN(75) == 0 {
					record.Value = append(record.Value, make([]byte, 300<<10)...)
				}
				calls = append(calls, cl)
				equal(t, c.ProduceAsync(t.Context(), record, func(m naru.Metadata, err error) {
					cl.result, reported = result{m, err}, append(reported, cl)
				}, opts...), nil)
				if !isBulky {
					time.Sleep(time.Duration(random.IntN(3)*random.IntN(3)) * time.Millisecond)
				}
			}
			equal(t, c.Close(), nil)
			time.Sleep(time.Minute)
			m.streams.Wait()

			copies := map[string]int{}
			for _, value := range slices.Concat(m.logs[:]...) {
				copies[value]++
			}
			for p, log := range m.logs {
				elsewhere := func(cl *call) bool { return cl.partition != int32(p) }
				own := slices.DeleteFunc(slices.Clone(calls), elsewhere)
				equal(t, slices.Equal(slices.DeleteFunc(slices.Clone(reported), elsewhere), own), true)
				last := int64(-1)
				for _, cl := range own {
					switch {
					case copies[cl.value] > 1:
						t.Fatalf("record %s is stored %d times", cl.value, copies[cl.value])
					case cl.err == nil:
						if cl.Partition != cl.partition || log[cl.Offset] != cl.value || cl.Offset <= last {
							t.Fatalf("record %s is reported at %v, after offset %d", cl.value, cl.Metadata, last)
						}
						last = cl.Offset
					case copies[cl.value] == 1 && !errors.Is(cl.err, naru.ErrOutcomeUnknown):
						t.Fatalf("record %s is stored, but has failed with %v", cl.value, cl.err)
					case !cl.isBad && !(m.isLimitLive && cl.unknown()):
						t.Fatalf("the valid record %s has failed with %v", cl.value, cl.err)
					}
				}
			}
		})
	}
	if seen != (coverage{true, true, true}) && !t.Failed() {
		t.Errorf("the runs must reach every case, got %+v", seen)
	}
}
