package naru

import (
	"math/rand/v2"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"naru.dev/naru/narupb"
)

func randomRecord(random *rand.Rand) *narupb.Record {
	bytes := func() []byte {
		if random.IntN(4) == 0 {
			return nil
		}
		value := make([]byte, random.IntN(3)*random.IntN(200))
		for i := range value {
			value[i] = byte(random.Uint32())
		}
		return value
	}
	pb := &narupb.Record{Key: bytes(), Value: bytes()}
	if random.IntN(2) == 0 {
		pb.TimestampMs = proto.Int64(random.Int64N(1<<random.IntN(50)) - 1)
	}
	for range random.IntN(3) {
		pb.Headers = append(pb.Headers, &narupb.Header{Name: "héader"[:3*random.IntN(3)], Value: bytes()})
	}
	return pb
}

// The generated code is the oracle.
func TestRecordEncoding(t *testing.T) {
	for seed := range uint64(500) {
		random := rand.New(rand.NewPCG(seed, 0))
		want := &narupb.ProduceRequest{Topic: "t"}
		var encoded []byte
		for range random.IntN(5) {
			pb := randomRecord(random)
			r := fromProto("t", 0, pb)
			if pb.TimestampMs == nil {
				r.Time = time.Time{}
			}
			encoded, want.Records = r.appendTo(encoded, r.encodedSize()), append(want.Records, pb)
		}
		request, got := &narupb.ProduceRequest{Topic: "t"}, &narupb.ProduceRequest{}
		request.ProtoReflect().SetUnknown(encoded)
		for range 2 { // grpc marshals again for a transparent retry
			data, _ := codec{}.Marshal(request)
			if err := proto.Unmarshal(data.Materialize(), got); err != nil || !proto.Equal(got, want) {
				t.Fatalf("seed %d: encoded %v (%v), want %v", seed, got, err, want)
			}
		}
	}
}
