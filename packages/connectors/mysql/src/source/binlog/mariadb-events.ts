/** The events that only MariaDB writes (sql/log_event.h). */
import type { ByteReader } from './byte-reader.ts'

export const mariaDbTypes = {
  annotateRows: 160,
  checkpoint: 161,
  gtid: 162,
  gtidList: 163,
  startEncryption: 164,
}

const flags = { standalone: 1, groupCommitId: 2, preparedXa: 64 }

/** What MySQL would log as a statement after the GTID. */
export type Opening =
  { readonly kind: 'begin' } | { readonly kind: 'xaStart'; readonly name: string }

export function readMariaDbGtid(reader: ByteReader, serverId: number) {
  const sequence = reader.bytes(8).readBigUInt64LE()
  const gtid = `${reader.uint(4)}-${serverId}-${sequence}`
  return { gtid, opening: readOpening(reader) }
}

function readOpening(reader: ByteReader): Opening | undefined {
  const set = reader.uint(1)
  if (!(set & flags.preparedXa)) return set & flags.standalone ? undefined : { kind: 'begin' }
  if (set & flags.groupCommitId) reader.skip(8)
  const format = reader.bytes(4).readInt32LE()
  const sizes = [reader.uint(1), reader.uint(1)]
  const parts = sizes.map((size) => `X'${reader.bytes(size).toString('hex')}'`)
  return { kind: 'xaStart', name: [...parts, format].join() }
}
