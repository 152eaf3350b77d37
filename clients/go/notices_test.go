package naru_test

import (
	"context"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"

	"naru.dev/naru"
)

func TestNotices(t *testing.T) {
	const gapText = "{topic: 't' partition: 1 kind: GAP_KIND_DELETED offset: 3 next_offset: 7}"
	const txnText = "{topic: 't' last_stable_offset: 3 high_watermark: 5}"
	gap := naru.Gap{Topic: "t", Partition: 1, Kind: naru.GapDeleted, Offset: 3, NextOffset: 7}
	consume := func(c *cluster, opts ...naru.ConsumeOption) chan error {
		handle := func(context.Context, naru.Record) error { return nil }
		return background(func() error {
			return c.Consume(c.t.Context(), "g", []string{"t"}, handle, opts...)
		})
	}
	tailOne := func(c *cluster, opts ...naru.TailOption) chan error {
		return background(func() (err error) {
			for _, err = range c.Tail(c.t.Context(), "t", opts...) {
				break
			}
			return err
		})
	}

	script(t, "Consume logs notices, and acknowledges a gap", func(t *testing.T, c *cluster) {
		consume(c)
		c.accept("gap "+gapText, "open_transaction "+txnText).expect(processed(1, 7))
		equal(t, strings.Contains(c.log.String(), gap.Error()), true)
		equal(t, strings.Contains(c.log.String(), "open transaction"), true)
	})

	script(t, "Consume does not acknowledge a gap at which it stops", func(t *testing.T, c *cluster) {
		done := consume(c, naru.OnGap(func(_ context.Context, g naru.Gap) error { return g }))
		s := c.accept("gap "+gapText, batch(1, 7))
		s.expectHalfClose()
		s.end(codes.OK)
		equal[error](t, <-done, gap)
	})

	script(t, "Tail stops at a gap by default", func(t *testing.T, c *cluster) {
		done := tailOne(c)
		c.accept("gaps " + gapText)
		equal[error](t, <-done, gap)
	})

	script(t, "Tail continues after the notices that are handled", func(t *testing.T, c *cluster) {
		var seen []any
		done := tailOne(c, naru.OnGap(func(_ context.Context, g naru.Gap) error {
			seen = append(seen, g)
			return nil
		}), naru.OnOpenTransaction(func(_ context.Context, txn naru.OpenTransaction) error {
			seen = append(seen, txn)
			return nil
		}))
		c.accept("gaps "+gapText, "open_transactions "+txnText, batch(1, 7))
		equal(t, <-done, nil)
		txn := naru.OpenTransaction{Topic: "t", LastStableOffset: 3, HighWatermark: 5}
		equal(t, seen, []any{gap, txn})
	})
}
