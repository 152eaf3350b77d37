package naru

// This file encodes records without the generated types, which need four allocations per record.
// The bytes travel as the unknown fields of a ProduceRequest, so that any codec and interceptor
// still see a protobuf message. The field numbers are those of proto/naru/v1.

import "google.golang.org/protobuf/encoding/protowire"

// A tag is a field number and its wire type.
const (
	varint, delimited = uint64(protowire.VarintType), uint64(protowire.BytesType)

	tagRequestRecord = 3<<3 | delimited // ProduceRequest

	tagRecordTimestamp = 2<<3 | varint // Record
	tagRecordKey       = 3<<3 | delimited
	tagRecordValue     = 4<<3 | delimited
	tagRecordHeader    = 5<<3 | delimited

	tagHeaderName  = 1<<3 | delimited // Header
	tagHeaderValue = 2<<3 | delimited
)

// encodedSize returns the size of the record as a message. All tags take one byte.
func (r *Record) encodedSize() int {
	size := optionalSize(r.Key) + optionalSize(r.Value)
	if !r.Time.IsZero() {
		size += 1 + protowire.SizeVarint(uint64(r.Time.UnixMilli()))
	}
	for _, h := range r.Headers {
		size += 1 + protowire.SizeBytes(h.encodedSize())
	}
	return size
}

func (h Header) encodedSize() int {
	return 1 + protowire.SizeBytes(len(h.Name)) + optionalSize(h.Value)
}

func optionalSize(value []byte) int {
	if value == nil {
		return 0
	}
	return 1 + protowire.SizeBytes(len(value))
}

// appendTo appends the record, of the given encoded size, as a field of a ProduceRequest.
func (r *Record) appendTo(data []byte, size int) []byte {
	data = protowire.AppendVarint(append(data, byte(tagRequestRecord)), uint64(size))
	if !r.Time.IsZero() {
		data = protowire.AppendVarint(append(data, byte(tagRecordTimestamp)), uint64(r.Time.UnixMilli()))
	}
	data = appendOptional(data, tagRecordKey, r.Key)
	data = appendOptional(data, tagRecordValue, r.Value)
	for _, h := range r.Headers {
		data = protowire.AppendVarint(append(data, byte(tagRecordHeader)), uint64(h.encodedSize()))
		data = protowire.AppendString(append(data, byte(tagHeaderName)), h.Name)
		data = appendOptional(data, tagHeaderValue, h.Value)
	}
	return data
}

func appendOptional(data []byte, tag uint64, value []byte) []byte {
	if value == nil {
		return data
	}
	return protowire.AppendBytes(append(data, byte(tag)), value)
}
