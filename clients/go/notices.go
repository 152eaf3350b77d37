package naru

import (
	"context"
	"fmt"
	"strings"

	"naru.dev/naru/narupb"
)

// A Gap is a place where the log no longer continues what a reader has read. Offsets that
// compaction has removed, transaction markers and aborted records are not gaps. It is an error, so
// that [OnGap] can return it to stop the reader.
type Gap struct {
	Topic      string
	Partition  int32
	Kind       GapKind
	Offset     int64 // the reader's position
	NextOffset int64 // where reading can continue without skipping a record that still exists
}

func (g Gap) Error() string {
	return fmt.Sprintf("naru: gap in %s/%d (%s) from offset %d to %d",
		g.Topic, g.Partition, g.Kind, g.Offset, g.NextOffset)
}

// A GapKind is the cause of a [Gap].
type GapKind string

const (
	// GapDeleted means that the offsets from Offset up to NextOffset were removed unread.
	GapDeleted GapKind = "deleted"
	// GapTruncated means that the log has lost its end, as in an unclean election. The offsets from
	// NextOffset on may now hold other records than the reader has seen there.
	GapTruncated GapKind = "truncated"
	// GapRecreated means that the topic was deleted and created again.
	GapRecreated GapKind = "recreated"
)

// An OpenTransaction hides the rest of a partition until it ends.
type OpenTransaction struct {
	Topic            string
	Partition        int32
	LastStableOffset int64 // the first offset of the transaction, at which the reader waits
	HighWatermark    int64 // the end of the log, including the hidden records
}

// OnGap is a [ReadOption] that is called between the records before and after a gap. If it returns
// nil, the reader continues. Otherwise the reader stops with that error, and a group commits
// nothing beyond the gap. By default, [Client.Consume] logs the gap, and [Client.Tail] stops.
type OnGap func(ctx context.Context, gap Gap) error

func (f OnGap) consume(c *consumeConfig) { c.onGap = f }
func (f OnGap) tail(c *tailConfig)       { c.onGap = f }

// OnOpenTransaction is a [ReadOption] that is called if a transaction has held up a partition for
// five seconds, or if [UntilEnd] stops at one. An error stops the reader. By default, the
// transaction is logged.
type OnOpenTransaction func(ctx context.Context, txn OpenTransaction) error

func (f OnOpenTransaction) consume(c *consumeConfig) { c.onOpenTransaction = f }
func (f OnOpenTransaction) tail(c *tailConfig)       { c.onOpenTransaction = f }

// notices passes the notices of a stream to the application.
type notices struct {
	onGap             OnGap
	onOpenTransaction OnOpenTransaction
}

func (n notices) gap(ctx context.Context, pb *narupb.Gap) error {
	kind := GapKind(strings.ToLower(strings.TrimPrefix(pb.Kind.String(), "GAP_KIND_")))
	return n.onGap(ctx, Gap{pb.Topic, pb.Partition, kind, pb.Offset, pb.NextOffset})
}

func (n notices) openTransaction(ctx context.Context, pb *narupb.OpenTransaction) error {
	txn := OpenTransaction{pb.Topic, pb.Partition, pb.LastStableOffset, pb.HighWatermark}
	return n.onOpenTransaction(ctx, txn)
}

func (n notices) all(ctx context.Context, response *narupb.TailResponse) error {
	for _, gap := range response.Gaps {
		if err := n.gap(ctx, gap); err != nil {
			return err
		}
	}
	for _, txn := range response.OpenTransactions {
		if err := n.openTransaction(ctx, txn); err != nil {
			return err
		}
	}
	return nil
}

func stopAtGap(_ context.Context, gap Gap) error { return gap }

func (c *Client) logGap(ctx context.Context, gap Gap) error {
	c.logger.WarnContext(ctx, "naru: records were lost", "error", gap)
	return nil
}

func (c *Client) logOpenTransaction(ctx context.Context, txn OpenTransaction) error {
	c.logger.WarnContext(ctx, "naru: an open transaction hides records",
		"topic", txn.Topic, "partition", txn.Partition, "offset", txn.LastStableOffset)
	return nil
}
