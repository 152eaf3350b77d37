package naru

import (
	"cmp"
	"context"
	"iter"
	"strings"

	"naru.dev/naru/narupb"
)

// Tail reads a topic without a group, by default only its new records. The iterator yields each
// record once, in the order of its partition, also across broker failures. An error, such as that
// of ctx, ends the iteration. So does a [Gap], unless [OnGap] decides otherwise.
func (c *Client) Tail(
	ctx context.Context, topic string, opts ...TailOption,
) iter.Seq2[Record, error] {
	return func(yield func(Record, error) bool) {
		request := &narupb.TailRequest{
			Topic: topic, IsolationLevel: readCommitted, ContinueAtGaps: true, RecordFormat: packedFormat,
			IncrementalCursor: true,
		}
		config := &tailConfig{request, notices{stopAtGap, c.logOpenTransaction}}
		for _, opt := range opts {
			opt.tail(config)
		}
		// A callback's error bypasses the retries.
		var noticeErr error
		var position tailCursor
		err := c.retryWhileOpen(ctx, "tail "+topic, firstFrameTimeout, func(ctx context.Context, a *attempt) error {
			request.Cursor = strings.Join(position, ",")
			stream, err := narupb.NewConsumerServiceClient(a.conn).Tail(a.ctx, request)
			if err != nil {
				return err
			}
			for {
				response, err := receive(a, stream.Recv)
				if err == errEnded && request.UntilEnd {
					return nil
				}
				if err != nil {
					return err
				}
				records, err := recordsOf(response.Batch)
				if err != nil {
					return err
				}
				if err := position.advance(response); err != nil {
					return err
				}
				if noticeErr = config.all(ctx, response); noticeErr != nil {
					return nil
				}
				for i := range records.len() {
					if err := ctx.Err(); err != nil {
						return err
					}
					var record Record
					if records.read(i, &record); !yield(record, nil) {
						return nil
					}
				}
			}
		})
		if err := cmp.Or(err, noticeErr); err != nil {
			yield(Record{}, cmp.Or(ctx.Err(), err))
		}
	}
}

// tailCursor is a cursor, split at its commas.
type tailCursor []string

// advance moves the cursor past a response. After an error, it is unchanged.
func (c *tailCursor) advance(response *narupb.TailResponse) error {
	items := *c
	if response.Cursor != "" {
		items = strings.Split(response.Cursor, ",")
	}
	for _, update := range response.CursorUpdates {
		if update.Index < 0 || int(update.Index) >= len(items) {
			return errMalformed
		}
	}
	for _, update := range response.CursorUpdates {
		items[update.Index] = update.Item
	}
	*c = items
	return nil
}
