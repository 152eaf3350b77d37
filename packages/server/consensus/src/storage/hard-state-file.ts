/**
 * Stores term and vote in a separate file, because LevelDB can lose data silently. Writes alternate
 * between two slots, each with a sequence number and a CRC-32C. A slot also records a flushed log
 * index, to detect a store that has lost its tail.
 *
 * If the last write to this file or to LevelDB is damaged later, it looks as if a crash had
 * interrupted it. Falling back to the previous state would then forget an acknowledged vote or
 * entry. A third slot, the *witness*, therefore repeats the record after each durable write to
 * either. It only describes what is already durable, so it needs no fsync of its own.
 */

import { SerialQueue } from '@naru/async'
import { crc32c, type File, type FileSystem } from '@naru/base'
import type { HardState } from '@naru/raft'

const slotBytes = 4096
const witnessPosition = 2 * slotBytes
const magic = 0x4e524853
const maxJsonBytes = 1024

export interface HardStateRecord {
  readonly hardState: HardState
  /** A lower bound on the last durable log index. */
  readonly flushedIndex: bigint
  /**
   * The hash of that entry, set only in the witness. Each log entry is verified by a hash in the
   * next one, which the last entry lacks.
   */
  readonly flushedHash?: number | undefined
  /** Increases whenever this replica loses acknowledged entries. */
  readonly recoveryEpoch: number
  /** Whether lost entries are still being recovered. */
  readonly isRecovering: boolean
  /** Whether the recovery is from an older copy of the storage. */
  readonly isRestored: boolean
}

const emptyRecord: HardStateRecord = {
  hardState: { term: 0n, vote: undefined },
  flushedIndex: 0n,
  recoveryEpoch: 0,
  isRecovering: false,
  isRestored: false,
}

export class HardStateFile implements AsyncDisposable {
  readonly #file: File
  #sequence: bigint
  #record: HardStateRecord
  readonly #writes = new SerialQueue({ stopsOnFailure: true })

  private constructor(file: File, decoded: { sequence: bigint; record: HardStateRecord }) {
    this.#file = file
    this.#sequence = decoded.sequence
    this.#record = decoded.record
  }

  /**
   * Undefined if the file is truncated or all slots are corrupt: term and vote are lost. In a
   * copied directory the witness is ignored. If the node was running, this file may have been
   * copied later than the log, and the witness would name entries that the copy never had.
   */
  static async open(
    fileSystem: FileSystem,
    path: string,
    { mode = 'write', isCopy = false }: { mode?: 'read' | 'write'; isCopy?: boolean } = {},
  ): Promise<HardStateFile | undefined> {
    const file = await fileSystem.open(path, mode)
    const slots: { sequence: bigint; record: HardStateRecord }[] = []
    for (const position of isCopy ? [0, slotBytes] : [0, slotBytes, witnessPosition]) {
      const slot = Buffer.alloc(slotBytes)
      await file.read(slot, position)
      const decoded = decodeSlot(slot)
      if (decoded !== undefined) slots.push(decoded)
    }
    const newest = slots.sort((a, b) => Number(a.sequence - b.sequence)).at(-1)
    // An empty file has no term and vote yet. The first write goes to the second slot.
    const sizeBytes = await file.sizeBytes()
    if (sizeBytes > 0 && (newest === undefined || sizeBytes < 2 * slotBytes)) {
      await file.close()
      return undefined
    }
    return new HardStateFile(file, newest ?? { sequence: 0n, record: emptyRecord })
  }

  get record(): HardStateRecord {
    return this.#record
  }

  get isEmpty(): boolean {
    return this.#sequence === 0n
  }

  /** Resolves once durable. Concurrent changes are applied in order. */
  write(change: Partial<HardStateRecord>): Promise<void> {
    return this.#writes.run(() => this.#write(change))
  }

  /** Notes that the log is durable up to an entry. A power loss may undo the note. */
  witness(flushedIndex: bigint, flushedHash: number | undefined): Promise<void> {
    return this.#writes.run(() => this.#witness({ ...this.#record, flushedIndex, flushedHash }))
  }

  async #witness(record: HardStateRecord): Promise<void> {
    this.#record = record
    await this.#file.write([encodeSlot(this.#sequence, record)], witnessPosition)
  }

  /** Never overwrites the slot that holds the current record. */
  async #write(change: Partial<HardStateRecord>): Promise<void> {
    const record = { ...this.#record, ...change, flushedHash: undefined }
    const sequence = this.#sequence + 1n
    const slot = encodeSlot(sequence, record)
    await this.#file.write([slot], sequence % 2n === 0n ? 0 : slotBytes)
    await this.#file.datasync()
    this.#sequence = sequence
    await this.#witness(record)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#file.close()
  }
}

function encodeSlot(sequence: bigint, record: HardStateRecord): Buffer {
  const slot = Buffer.alloc(slotBytes)
  const { hardState, flushedIndex, flushedHash, recoveryEpoch, isRecovering, isRestored } = record
  const text = Buffer.from(
    JSON.stringify({
      term: String(hardState.term),
      vote: hardState.vote ?? null,
      flushedIndex: String(flushedIndex),
      flushedHash,
      // The key is part of the on-disk format.
      recoveries: recoveryEpoch,
      isRecovering,
      isRestored,
    }),
  )
  slot.writeUInt32BE(magic, 0)
  slot.writeBigUInt64BE(sequence, 8)
  slot.writeUInt32BE(text.length, 16)
  text.copy(slot, 20)
  slot.writeUInt32BE(crc32c(slot.subarray(8)), 4)
  return slot
}

function decodeSlot(slot: Buffer): { sequence: bigint; record: HardStateRecord } | undefined {
  if (slot.readUInt32BE(0) !== magic || crc32c(slot.subarray(8)) !== slot.readUInt32BE(4)) {
    return undefined
  }
  const length = Math.min(slot.readUInt32BE(16), maxJsonBytes)
  const text = JSON.parse(slot.subarray(20, 20 + length).toString())
  const record = {
    hardState: { term: BigInt(text.term), vote: text.vote ?? undefined },
    flushedIndex: BigInt(text.flushedIndex),
    flushedHash: text.flushedHash,
    recoveryEpoch: text.recoveries,
    isRecovering: text.isRecovering,
    isRestored: text.isRestored === true,
  }
  return { sequence: slot.readBigUInt64BE(8), record }
}
