import { firstIndexWhere } from '@naru/base'
import type { BatchHeader, TransactionRange } from '@naru/records'

/** Maps batches to the aborted transactions that they belong to. */
export class AbortedBatches {
  readonly #byProducer: ReadonlyMap<bigint, readonly TransactionRange[]>

  /** `aborted` is in marker order. */
  constructor(aborted: readonly TransactionRange[]) {
    this.#byProducer = Map.groupBy(aborted, ({ producerId }) => producerId)
  }

  transactionOf({ producerId, baseOffset }: BatchHeader): TransactionRange | undefined {
    const ranges = this.#byProducer.get(producerId)
    if (ranges === undefined) return undefined
    const endsLater = (index: number) =>
      (ranges[index] as TransactionRange).lastOffset >= baseOffset
    const range = ranges[firstIndexWhere(ranges.length, endsLater)]
    return range !== undefined && range.firstOffset <= baseOffset ? range : undefined
  }
}
