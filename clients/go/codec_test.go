package naru

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"naru.dev/naru/narupb"
)

func framesOf(data []byte, size int) (frames mem.BufferSlice) {
	for frame := range slices.Chunk(data, size) {
		frames = append(frames, mem.SliceBuffer(frame))
	}
	return frames
}

func randomResponse(random *rand.Rand, kind uint64) proto.Message {
	records := randomRecords(random)
	packed, long := pack(random, records), string(make([]byte, random.IntN(2)*2*minSharedBytes))
	if random.IntN(3) > 0 {
		records = nil
	} else {
		packed = nil
	}
	switch {
	case kind == 0 && random.IntN(4) == 0:
		gap := &narupb.Gap{Topic: long, Offset: random.Int64()}
		return &narupb.ConsumeResponse{Frame: &narupb.ConsumeResponse_Gap{Gap: gap}}
	case kind == 0:
		batch := &narupb.ConsumedBatch{Topic: "t", Records: records, Origin: long, Packed: packed}
		return &narupb.ConsumeResponse{Frame: &narupb.ConsumeResponse_Batch{Batch: batch}}
	case kind == 1:
		batch := &narupb.PartitionRecords{Partition: random.Int32(), Records: records, Packed: packed}
		return &narupb.TailResponse{Batch: batch, Cursor: long, Gaps: []*narupb.Gap{{Topic: long}}}
	}
	response := &narupb.ProduceResponse{}
	for range random.IntN(3 * slabRecords) {
		partition, offset := random.Int32N(3)*random.Int32N(200), random.Int64()>>random.IntN(64)-1
		response.Records = append(response.Records, &narupb.RecordMetadata{Partition: partition, Offset: offset})
	}
	for range random.IntN(2) {
		response.Errors = append(response.Errors, &narupb.ProduceError{Reason: "r"})
	}
	return response
}

// The standard decoder is the oracle, also for repeated, unknown and damaged fields.
func TestCodecDecodesLikeTheGeneratedCode(t *testing.T) {
	for seed := range uint64(1000) {
		random := rand.New(rand.NewPCG(seed, 0))
		var data []byte
		for range 1 + random.IntN(2) {
			data, _ = proto.MarshalOptions{}.MarshalAppend(data, randomResponse(random, seed%3))
			if random.IntN(4) == 0 {
				data = protowire.AppendTag(data, protowire.Number(1+random.IntN(20)), protowire.BytesType)
				data = protowire.AppendBytes(data, bytes.Repeat([]byte{8, 1}, random.IntN(minSharedBytes)))
			}
		}
		if random.IntN(2) == 0 {
			data = damage(random, data)
		}
		got := randomResponse(random, seed%3)
		want := got.ProtoReflect().New().Interface()
		wantErr := proto.Unmarshal(data, want)
		err := codec{}.Unmarshal(framesOf(data, 1+random.IntN(2*len(data)+1)), got)
		clear(data) // as grpc may
		if (err == nil) != (wantErr == nil) || err == nil && !proto.Equal(got, want) {
			t.Fatalf("seed %d: decoded %v (%v), want %v (%v)", seed, got, err, want, wantErr)
		}
	}
}

func TestCodecCopiesRecordsOnce(t *testing.T) {
	packed := &narupb.PackedRecords{Data: make([]byte, minSharedBytes)}
	data, _ := proto.Marshal(&narupb.TailResponse{Batch: &narupb.PartitionRecords{Packed: packed}})
	var response narupb.TailResponse
	mergeShared(data, response.ProtoReflect())
	if &response.Batch.Packed.Data[minSharedBytes-1] != &data[len(data)-1] {
		t.Fatal("the data was copied")
	}
}
