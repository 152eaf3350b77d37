package naru

import (
	"bytes"
	"encoding/binary"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"naru.dev/naru/narupb"
)

// indexRow is an entry of PackedRecords.index, as record.proto describes it.
type indexRow struct {
	OffsetDelta, KeyStart, KeyEnd, ValueStart, ValueEnd, HeadersStart int32
	TimestampMs                                                       int64
}

func indexOf(rows ...indexRow) []byte {
	index, _ := binary.Append(nil, binary.LittleEndian, rows)
	return index
}

// pack puts other bytes between the fields, as the log does.
func pack(random *rand.Rand, records []*narupb.Record) *narupb.PackedRecords {
	p := &narupb.PackedRecords{}
	place := func(field []byte) (start, end int32) {
		if field == nil {
			return -1, -1
		}
		p.Data = slices.Concat(p.Data, make([]byte, random.IntN(3)), field)
		return int32(len(p.Data) - len(field)), int32(len(p.Data))
	}
	sint := func(n int) []byte { return protowire.AppendVarint(nil, protowire.EncodeZigZag(int64(n))) }
	for _, r := range records {
		p.BaseOffset = records[0].Offset
		row := indexRow{OffsetDelta: int32(r.Offset - p.BaseOffset), TimestampMs: r.GetTimestampMs()}
		row.KeyStart, row.KeyEnd = place(r.Key)
		row.ValueStart, row.ValueEnd = place(r.Value)
		var headers []byte
		if len(r.Headers) > 0 {
			headers = sint(len(r.Headers))
		}
		for _, h := range r.Headers {
			length := len(h.Value)
			if h.Value == nil {
				length = -1
			}
			headers = slices.Concat(headers, sint(len(h.Name)), []byte(h.Name), sint(length), h.Value)
		}
		row.HeadersStart, _ = place(headers)
		p.Index = append(p.Index, indexOf(row)...)
	}
	return p
}

func randomRecords(random *rand.Rand) (records []*narupb.Record) {
	offset := random.Int64() >> (1 + random.IntN(63))
	for range random.IntN(4) * random.IntN(20) {
		r := randomRecord(random)
		offset += 1 + random.Int64N(3)*random.Int64N(1000)
		r.Offset, records = offset, append(records, r)
	}
	return records
}

func TestBothFormatsHaveTheSameRecords(t *testing.T) {
	for seed := range uint64(500) {
		random := rand.New(rand.NewPCG(seed, 0))
		messages := randomRecords(random)
		var want []Record
		for _, pb := range messages {
			want = append(want, fromProto("t", 3, pb))
		}
		for _, batch := range []fetchedBatch{
			&narupb.PartitionRecords{Topic: "t", Partition: 3, Records: messages},
			&narupb.ConsumedBatch{Topic: "t", Partition: 3, Packed: pack(random, messages)},
		} {
			list, err := recordsOf(batch)
			var got []Record
			for list.len() > 0 {
				count := 1 + random.IntN(list.len())
				got = list.appendTo(got, count)
				if last := &got[len(got)-1]; list.offset(count-1) != last.Offset {
					t.Fatalf("seed %d: offset %d, want %d", seed, list.offset(count-1), last.Offset)
				}
				list.skip(count)
			}
			for _, r := range got {
				_, _ = append(r.Key, "overwritten"...), append(r.Value, "overwritten"...)
				for _, h := range r.Headers {
					_ = append(h.Value, "overwritten"...)
				}
			}
			if err != nil || !reflect.DeepEqual(got, want) {
				t.Fatalf("seed %d: decoded %v (%v), want %v", seed, got, err, want)
			}
		}
	}
}

func TestPackedHeaderNamesAreUTF8(t *testing.T) {
	record := &narupb.Record{Headers: []*narupb.Header{{Name: "é\xff\xfea"}}}
	packed := pack(rand.New(rand.NewPCG(0, 0)), []*narupb.Record{record})
	list, _ := recordsOf(&narupb.ConsumedBatch{Packed: packed})
	if name := list.appendTo(nil, 1)[0].Headers[0].Name; name != "é\uFFFD\uFFFDa" {
		t.Fatalf("got the name %q", name)
	}
}

func TestMalformedPackedRecords(t *testing.T) {
	valid := indexRow{0, 0, 1, 1, 4, -1, 0}
	headers := func(data string) *narupb.PackedRecords {
		return &narupb.PackedRecords{Index: indexOf(indexRow{}), Data: []byte(data)}
	}
	rows := func(baseOffset int64, rows ...indexRow) *narupb.PackedRecords {
		return &narupb.PackedRecords{BaseOffset: baseOffset, Index: indexOf(rows...), Data: make([]byte, 4)}
	}
	for name, packed := range map[string]*narupb.PackedRecords{
		"a partial entry":         {Index: make([]byte, 31)},
		"a repeated offset":       rows(0, valid, valid),
		"a negative offset":       rows(-1, valid),
		"the last offset":         rows(math.MaxInt64, valid),
		"a negative delta":        rows(5, indexRow{-1, 0, 1, 1, 4, -1, 0}),
		"a reversed key":          rows(0, indexRow{0, 1, 0, 1, 4, -1, 0}),
		"a key that is half null": rows(0, indexRow{0, -1, 1, 1, 4, -1, 0}),
		"a value beyond the data": rows(0, indexRow{0, 0, 1, 1, 5, -1, 0}),
		"headers before the data": rows(0, indexRow{0, 0, 1, 1, 4, -2, 0}),
		"headers beyond the data": rows(0, indexRow{0, 0, 1, 1, 4, 4, 0}),
		"a negative count":        headers("\x01"),
		"a huge count":            headers("\xfe\xff\xff\xff\x0f\x00\x00"),
		"an endless count":        headers(strings.Repeat("\xff", 20)),
		"a null name":             headers("\x02\x01\x00"),
		"a missing value":         headers("\x02\x02a"),
		"a short value":           headers("\x02\x00\x04a"),
	} {
		if _, err := recordsOf(&narupb.ConsumedBatch{Packed: packed}); err != errMalformed {
			t.Errorf("%s: got %v", name, err)
		}
	}
	batch := &narupb.ConsumedBatch{Packed: rows(0, valid)}
	if _, err := recordsOf(batch); err != nil {
		t.Errorf("the valid entry: got %v", err)
	}
	batch.Records = []*narupb.Record{{}}
	if _, err := recordsOf(batch); err != errMalformed {
		t.Errorf("both formats: got %v", err)
	}
}

// One such record must not stop a group for good.
func TestHeadersThatBrokersAccept(t *testing.T) {
	// The name's length has bits beyond 32, and the value's is -3.
	packed := &narupb.PackedRecords{Index: indexOf(indexRow{}), Data: []byte("\x02\x82\x80\x80\x80\x70a\x05")}
	list, err := recordsOf(&narupb.ConsumedBatch{Packed: packed})
	if err != nil {
		t.Fatal(err)
	}
	if h := list.appendTo(nil, 1)[0].Headers; len(h) != 1 || h[0].Name != "a" || h[0].Value != nil {
		t.Errorf("got %v", h)
	}
}

// Whatever passes the validation can be read.
func FuzzPackedRecords(f *testing.F) {
	for seed := range uint64(500) {
		random := rand.New(rand.NewPCG(seed, 0))
		p := pack(random, randomRecords(random))
		f.Add(p.BaseOffset, damage(random, p.Index), p.Data)
		f.Add(p.BaseOffset, p.Index, damage(random, p.Data))
	}
	f.Fuzz(func(t *testing.T, baseOffset int64, index, data []byte) {
		packed := &narupb.PackedRecords{BaseOffset: baseOffset, Index: index, Data: data}
		list, _ := recordsOf(&narupb.ConsumedBatch{Packed: packed})
		next := int64(0)
		for _, r := range list.appendTo(nil, list.len()) {
			if r.Offset < next || slices.ContainsFunc(r.Headers, func(h Header) bool {
				return !utf8.ValidString(h.Name)
			}) {
				t.Fatalf("accepted %v, where the offset must be >= %d", r, next)
			}
			next = r.Offset + 1
		}
	})
}

// damage returns a copy that is truncated, or has a random byte.
func damage(random *rand.Rand, data []byte) []byte {
	if len(data) == 0 || random.IntN(4) == 0 {
		return bytes.Clone(data[:random.IntN(len(data)+1)])
	}
	data = bytes.Clone(data)
	data[random.IntN(1+random.IntN(len(data)))] = byte(random.Uint32())
	return data
}

func BenchmarkPackedRecords(b *testing.B) {
	records := make([]*narupb.Record, 2000)
	for i := range records {
		records[i] = &narupb.Record{Offset: int64(i), Key: make([]byte, 8), Value: make([]byte, 100)}
	}
	batch := &narupb.ConsumedBatch{Packed: pack(rand.New(rand.NewPCG(0, 0)), records)}
	data, _ := proto.Marshal(&narupb.ConsumeResponse{Frame: &narupb.ConsumeResponse_Batch{Batch: batch}})
	for b.Loop() {
		var response narupb.ConsumeResponse
		codec{}.Unmarshal(framesOf(data, 16<<10), &response)
		list, _ := recordsOf(response.GetBatch())
		list.appendTo(nil, list.len())
	}
	b.ReportMetric(float64(b.Elapsed())/float64(b.N*len(records)), "ns/record")
}
