/**
 * Stores term and vote in a separate file, because LevelDB can lose data silently. Writes alternate
 * between two slots, each with a sequence number and a CRC-32C. A slot also records a flushed log
 * index, to detect a store that has lost its tail.
 */

import { SerialQueue } from '@naru/async'
import { crc32c, type File, type FileSystem } from '@naru/base'
import type { HardState } from '@naru/raft'

const slotBytes = 4096
const magic = 0x4e524853
const maxJsonBytes = 1024

export interface HardStateRecord {
  readonly hardState: HardState
  /** A lower bound on the last durable log index. */
  readonly flushedIndex: bigint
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

  /** Undefined if the file exists and both slots are corrupt: term and vote are lost. */
  static async open(
    fileSystem: FileSystem,
    path: string,
    mode: 'read' | 'write' = 'write',
  ): Promise<HardStateFile | undefined> {
    const isNew = (await fileSystem.stat(path)) === undefined
    const file = await fileSystem.open(path, mode)
    const slots: { sequence: bigint; record: HardStateRecord }[] = []
    for (const position of [0, slotBytes]) {
      const slot = Buffer.alloc(slotBytes)
      await file.read(slot, position)
      const decoded = decodeSlot(slot)
      if (decoded !== undefined) slots.push(decoded)
    }
    const newest = slots.sort((a, b) => (a.sequence > b.sequence ? -1 : 1))[0]
    // An empty file has no term and vote yet.
    const isUnwritten = isNew || (await file.sizeBytes()) === 0
    if (newest === undefined && !isUnwritten) {
      await file.close()
      return undefined
    }
    return new HardStateFile(file, newest ?? { sequence: 0n, record: emptyRecord })
  }

  get record(): HardStateRecord {
    return this.#record
  }

  /** Resolves once durable. Concurrent changes are applied in order. */
  write(change: Partial<HardStateRecord>): Promise<void> {
    return this.#writes.run(() => this.#write(change))
  }

  /** Never overwrites the slot that holds the current record. */
  async #write(change: Partial<HardStateRecord>): Promise<void> {
    const record = { ...this.#record, ...change }
    const sequence = this.#sequence + 1n
    const slot = encodeSlot(sequence, record)
    await this.#file.write([slot], sequence % 2n === 0n ? 0 : slotBytes)
    await this.#file.datasync()
    this.#sequence = sequence
    this.#record = record
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#file.close()
  }
}

function encodeSlot(sequence: bigint, record: HardStateRecord): Buffer {
  const slot = Buffer.alloc(slotBytes)
  const { hardState, flushedIndex, recoveryEpoch, isRecovering, isRestored } = record
  const text = Buffer.from(
    JSON.stringify({
      term: String(hardState.term),
      vote: hardState.vote ?? null,
      flushedIndex: String(flushedIndex),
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
    recoveryEpoch: text.recoveries,
    isRecovering: text.isRecovering,
    isRestored: text.isRestored === true,
  }
  return { sequence: slot.readBigUInt64BE(8), record }
}
