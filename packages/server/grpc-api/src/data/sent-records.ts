import type { Deliveries, PartitionRecords } from './codec-types.ts'

const noContent = { key: null, value: null, headers: [] }

/**
 * Empties the records of a streamed batch once they are serialized. Suspended generators keep their
 * last values alive, so a waiting stream would otherwise pin a decompressed batch after its lease.
 */
export function releasingRecords<
  Message extends { readonly batch?: PartitionRecords | Deliveries },
>(encode: (message: Message) => Buffer | undefined): typeof encode {
  return (message) => {
    const bytes = encode(message)
    if (bytes === undefined) return undefined
    for (const record of message.batch ? recordsOf(message.batch) : [])
      Object.assign(record, noContent)
    return bytes
  }
}

function recordsOf(batch: PartitionRecords | Deliveries): readonly object[] {
  return 'records' in batch ? batch.records : batch.deliveries.flatMap(({ record }) => record ?? [])
}
