package naru

import (
	"bytes"

	"google.golang.org/grpc/encoding"
	protocodec "google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"naru.dev/naru/narupb"
)

const (
	// A smaller field is cheaper to copy than to set by reflection.
	minSharedBytes = 1 << 10
	// The RecordMetadata messages that are allocated together.
	slabRecords = 256

	tagResponseRecord    = 1<<3 | delimited // ProduceResponse
	tagMetadataPartition = 1<<3 | varint    // RecordMetadata
	tagMetadataOffset    = 2<<3 | varint
)

var merge = proto.UnmarshalOptions{Merge: true}

// A codec has the results of the standard one, with fewer copies and allocations for the messages
// that carry records. Nothing depends on it, so [Config.DialOptions] may replace it.
type codec struct{}

// Name is empty, which keeps the content type application/grpc.
func (codec) Name() string { return "" }

// Marshal does not copy the encoded records of a request, which never change.
func (codec) Marshal(v any) (mem.BufferSlice, error) {
	request, ok := v.(*narupb.ProduceRequest)
	if !ok {
		return encoding.GetCodecV2(protocodec.Name).Marshal(v)
	}
	m := request.ProtoReflect()
	records := m.GetUnknown()
	m.SetUnknown(nil)
	defer m.SetUnknown(records)
	head, err := proto.Marshal(request)
	return mem.BufferSlice{mem.SliceBuffer(head), mem.SliceBuffer(records)}, err
}

func (codec) Unmarshal(data mem.BufferSlice, v any) error {
	switch v := v.(type) {
	case *narupb.ConsumeResponse, *narupb.TailResponse:
		m := v.(proto.Message)
		proto.Reset(m)
		return mergeShared(join(data), m.ProtoReflect())
	case *narupb.ProduceResponse:
		v.Reset()
		return mergeProduceResponse(join(data), v)
	}
	return encoding.GetCodecV2(protocodec.Name).Unmarshal(data, v)
}

// join copies the buffers, which grpc reuses. Unlike Materialize, it does not zero the copy first.
func join(data mem.BufferSlice) []byte {
	parts := make([][]byte, len(data))
	for i, buffer := range data {
		parts[i] = buffer.ReadOnlyData()
	}
	return bytes.Join(parts, nil)
}

// mergeShared decodes a message whose large bytes fields, at any depth, then point into data. It
// leaves all other fields to the generated code: decoding parts in turn equals decoding the whole.
func mergeShared(data []byte, m protoreflect.Message) error {
	merged := 0
	for next := 0; len(data)-next >= minSharedBytes; {
		start := next
		number, wireType, size := protowire.ConsumeField(data[start:])
		if size < 0 {
			break
		}
		if next += size; size < minSharedBytes || wireType != protowire.BytesType {
			continue
		}
		field := m.Descriptor().Fields().ByNumber(number)
		if field == nil || field.Cardinality() == protoreflect.Repeated ||
			field.Kind() != protoreflect.BytesKind && field.Kind() != protoreflect.MessageKind {
			continue
		}
		if err := merge.Unmarshal(data[merged:start], m.Interface()); err != nil {
			return err
		}
		merged = next
		_, tagSize := protowire.ConsumeVarint(data[start:])
		value, _ := protowire.ConsumeBytes(data[start+tagSize : next : next])
		if field.Kind() == protoreflect.BytesKind {
			m.Set(field, protoreflect.ValueOfBytes(value))
		} else if err := mergeShared(value, m.Mutable(field).Message()); err != nil {
			return err
		}
	}
	return merge.Unmarshal(data[merged:], m.Interface())
}

// mergeProduceResponse decodes the leading records without an allocation for each. The generated
// code takes over at the first field that is anything else.
func mergeProduceResponse(data []byte, response *narupb.ProduceResponse) error {
	var slab []narupb.RecordMetadata
	for len(data) > 0 && data[0] == byte(tagResponseRecord) {
		fields, size := protowire.ConsumeBytes(data[1:])
		partition, fields := cutVarint(fields, tagMetadataPartition)
		offset, fields := cutVarint(fields, tagMetadataOffset)
		if size < 0 || len(fields) > 0 {
			break
		}
		if len(slab) == 0 {
			slab = make([]narupb.RecordMetadata, min(len(data)/(1+size), slabRecords))
		}
		slab[0].Partition, slab[0].Offset = int32(partition), int64(offset)
		response.Records, slab, data = append(response.Records, &slab[0]), slab[1:], data[1+size:]
	}
	return merge.Unmarshal(data, response)
}

// cutVarint removes the first field if it has the tag and is valid. Otherwise its value is 0.
func cutVarint(fields []byte, tag uint64) (value uint64, rest []byte) {
	if len(fields) > 0 && fields[0] == byte(tag) {
		if value, size := protowire.ConsumeVarint(fields[1:]); size > 0 {
			return value, fields[1+size:]
		}
	}
	return 0, fields
}
