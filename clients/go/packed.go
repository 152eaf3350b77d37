package naru

import (
	"encoding/binary"
	"math"
	"slices"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"naru.dev/naru/narupb"
)

// A recordList is the records that a response has for one partition, in either of its two formats.
// They become Record values only when the application takes them, which saves a copy of each.
type recordList struct {
	topicPartition
	meanBytes int // of a record

	messages []*narupb.Record
	// The fields of PackedRecords.
	baseOffset  int64
	index, data []byte
}

// A fetchedBatch is a ConsumedBatch or PartitionRecords message, or a nil one.
type fetchedBatch interface {
	proto.Message
	GetTopic() string
	GetPartition() int32
	GetRecords() []*narupb.Record
	GetPacked() *narupb.PackedRecords
}

// recordsOf validates a batch, so that the methods of the list cannot fail.
func recordsOf(b fetchedBatch) (recordList, error) {
	packed := b.GetPacked()
	l := recordList{
		topicPartition: topicPartition{b.GetTopic(), b.GetPartition()}, messages: b.GetRecords(),
		baseOffset: packed.GetBaseOffset(), index: packed.GetIndex(), data: packed.GetData(),
	}
	if len(l.index)%indexEntryBytes != 0 || len(l.index) > 0 && len(l.messages) > 0 {
		return recordList{}, errMalformed
	}
	previous := -1
	for i := range len(l.index) / indexEntryBytes {
		e := l.entry(i)
		// The offset after the record must not overflow either.
		isInOrder := e.offsetDelta() > previous && l.baseOffset < math.MaxInt64-int64(e.offsetDelta())
		if !isInOrder || l.baseOffset < 0 || !e.isWithin(l.data) {
			return recordList{}, errMalformed
		}
		previous = e.offsetDelta()
	}
	l.meanBytes = proto.Size(b) / max(l.len(), 1)
	return l, nil
}

func (l *recordList) len() int { return len(l.messages) + len(l.index)/indexEntryBytes }

func (l *recordList) offset(i int) int64 {
	if len(l.messages) > 0 {
		return l.messages[i].Offset
	}
	return l.baseOffset + int64(l.entry(i).offsetDelta())
}

// skip removes the first count records.
func (l *recordList) skip(count int) {
	if len(l.messages) > 0 {
		l.messages = l.messages[count:]
	} else {
		l.index = l.index[count*indexEntryBytes:]
	}
}

// appendTo appends the first count records.
func (l *recordList) appendTo(records []Record, count int) []Record {
	start := len(records)
	records = slices.Grow(records, count)[:start+count]
	for i := range count {
		l.read(i, &records[start+i])
	}
	return records
}

// read sets all fields of r. Its keys and values point into the response.
func (l *recordList) read(i int, r *Record) {
	if len(l.messages) > 0 {
		*r = fromProto(l.topic, l.partition, l.messages[i])
		return
	}
	e := l.entry(i)
	r.Topic, r.Time, r.DeliveryCount = l.topic, time.UnixMilli(e.timestampMs()), 0
	r.Metadata = Metadata{l.partition, l.baseOffset + int64(e.offsetDelta())}
	r.Key, r.Value, r.Headers = e.key().of(l.data), e.value().of(l.data), nil
	if start := e.headersStart(); start >= 0 {
		r.Headers = decodeHeaders(l.data[start:])
	}
}

func (l *recordList) entry(i int) *indexEntry { return (*indexEntry)(l.index[i*indexEntryBytes:]) }

const indexEntryBytes = 32

// An indexEntry has the layout that PackedRecords.index describes.
type indexEntry [indexEntryBytes]byte

func (e *indexEntry) int32At(at int) int { return int(int32(binary.LittleEndian.Uint32(e[at:]))) }

func (e *indexEntry) offsetDelta() int   { return e.int32At(0) }
func (e *indexEntry) key() byteRange     { return byteRange{e.int32At(4), e.int32At(8)} }
func (e *indexEntry) value() byteRange   { return byteRange{e.int32At(12), e.int32At(16)} }
func (e *indexEntry) headersStart() int  { return e.int32At(20) }
func (e *indexEntry) timestampMs() int64 { return int64(binary.LittleEndian.Uint64(e[24:])) }

func (e *indexEntry) isWithin(data []byte) bool {
	start := e.headersStart()
	return e.key().isWithin(data) && e.value().isWithin(data) &&
		(start == -1 || start >= 0 && start < len(data) && hasHeaders(data[start:]))
}

// A byteRange is a part of PackedRecords.data, or null.
type byteRange struct{ start, end int }

func (r byteRange) isWithin(data []byte) bool {
	return 0 <= r.start && r.start <= r.end && r.end <= len(data) || r == byteRange{-1, -1}
}

// of leaves no spare capacity, so that an append cannot overwrite the next field.
func (r byteRange) of(data []byte) []byte {
	switch {
	case r.start < 0:
		return nil
	case r.start == r.end:
		return []byte{} // even if data is nil
	}
	return data[r.start:r.end:r.end]
}

// hasHeaders reports whether data starts with valid headers.
func hasHeaders(data []byte) bool {
	r := headerReader{rest: data}
	for count := r.number(0); count > 0 && !r.isMalformed; count-- {
		r.next()
	}
	return !r.isMalformed
}

func decodeHeaders(data []byte) []Header {
	r := headerReader{rest: data}
	count := r.number(0)
	headers := slices.Grow([]Header(nil), count)
	for range count {
		name, value := r.next()
		h := Header{string(name), value}
		if !utf8.Valid(name) {
			h.Name = string([]rune(h.Name)) // replaces each invalid byte with U+FFFD
		}
		headers = append(headers, h)
	}
	return headers
}

// A headerReader reads headers in Kafka's format.
type headerReader struct {
	rest        []byte
	isMalformed bool
}

func (r *headerReader) next() (name, value []byte) {
	name = r.bytes(r.number(0))
	return name, r.bytes(r.number(math.MinInt32)) // brokers take any negative length for null
}

// number reads a count or a length, which cannot exceed the bytes that follow.
func (r *headerReader) number(least int64) int {
	encoded, size := binary.Uvarint(r.rest)
	n := protowire.DecodeZigZag(encoded & math.MaxUint32) // brokers ignore higher bits
	if size <= 0 || n < least || n > int64(len(r.rest)-size) {
		r.isMalformed = true
		return 0
	}
	r.rest = r.rest[size:]
	return int(n)
}

func (r *headerReader) bytes(length int) (value []byte) {
	if length >= 0 {
		value, r.rest = r.rest[:length:length], r.rest[length:]
	}
	return value
}
