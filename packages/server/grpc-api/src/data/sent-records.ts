import type { StoredRecord } from '@naru/records'
import type { MethodCodecs } from '../calls/service.ts'

const noContent = { key: null, value: null, headers: [] }

/**
 * Empties the records of a streamed batch once they are serialized. Suspended generators keep their
 * last values alive, so a waiting stream would otherwise pin a decompressed batch after its lease.
 */
export function releasingRecords(codecs: MethodCodecs): MethodCodecs {
  return {
    ...codecs,
    response(message: { readonly batch?: { readonly records: readonly StoredRecord[] } }) {
      const bytes = codecs.response?.(message)
      if (bytes === undefined) return undefined
      for (const record of message.batch?.records ?? []) Object.assign(record, noContent)
      return bytes
    },
  }
}
