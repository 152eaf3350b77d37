/**
 * Decides whether a copied metadata log was moved or restored. A restored one may lack votes and
 * entries that its node has acknowledged, so the quorum cannot rely on it. The files look the same
 * in both cases, so a move must be declared with `naru.storage.moved`, and must follow a clean
 * stop. See "Moves" in docs/internals/RESTORED-STORAGE.md.
 */
import type { FileSystem } from '@naru/base'
import { readFileIfPresent, replaceFile } from '@naru/log'
import type { StoredStamp } from './stamp-file.ts'

const fileName = 'naru-last-stop'

/** Two stamps, or 0. Neither matches once the log's stamp rises, so no write must clear them. */
export interface StopRecord {
  /** The stamp at the last clean stop. */
  readonly cleanStamp: bigint
  /** The stamp of the copy that `naru.storage.moved` has admitted, until the flag is removed. */
  readonly movedStamp: bigint
}

/**
 * - `original`: not a copy.
 * - `moved`: a clean copy that is declared to be the latest.
 * - `undeclared`: a clean copy without the flag.
 * - `leftover`: a clean copy whose flag remains from an earlier move.
 * - `unclean`: a copy of a node that was running or had crashed.
 */
export type CopyVerdict = 'original' | 'moved' | 'undeclared' | 'leftover' | 'unclean'

export function copyVerdict(
  { stamp, isCopy }: StoredStamp,
  { cleanStamp, movedStamp }: StopRecord,
  isDeclared: boolean,
): CopyVerdict {
  if (!isCopy) return 'original'
  if (stamp === 0n || cleanStamp !== stamp) return 'unclean'
  if (!isDeclared) return 'undeclared'
  // A flag that was forgotten in a config would otherwise admit every later backup.
  return movedStamp === 0n || movedStamp === stamp ? 'moved' : 'leftover'
}

/** A corrupt file counts as missing. */
export async function readStopRecord(
  fileSystem: FileSystem,
  directory: string,
): Promise<StopRecord> {
  const content = await readFileIfPresent(fileSystem, `${directory}/${fileName}`)
  const [, clean = 0, moved = 0] = /^(\d{1,18}) (\d{1,18})\n$/.exec(`${content}`) ?? []
  return { cleanStamp: BigInt(clean), movedStamp: BigInt(moved) }
}

export function writeStopRecord(
  fileSystem: FileSystem,
  directory: string,
  { cleanStamp, movedStamp }: StopRecord,
): Promise<void> {
  const content = Buffer.from(`${cleanStamp} ${movedStamp}\n`)
  return replaceFile(fileSystem, `${directory}/${fileName}`, content)
}
