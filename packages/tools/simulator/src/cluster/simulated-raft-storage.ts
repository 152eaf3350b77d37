/** Raft storage on a simulated disk. Every operation takes virtual time and may fail. */
import { FileSystemError } from '@naru/base'
import type { RaftStorage } from '@naru/consensus'
import type { SimulatedProcess } from '@naru/fakes'
import type { Persist, Snapshot, StoredState } from '@naru/raft'
import { checkInvariant } from '../raft/raft-oracle.ts'
import { decodeSnapshot, type RaftDisk } from './raft-disk.ts'

export interface StoragePorts {
  readonly process: SimulatedProcess
  /** The latency of the next operation. */
  delayMs(): number
  /** Whether the next operation fails. */
  fails(): boolean
  /** Called when the Raft core changes its log. */
  onPersist(write: Persist): void
  /** Called when a snapshot is durable. */
  onSnapshot(index: bigint, state: Buffer): void
  /** Called before a received snapshot replaces the log up to `index`. */
  onReceived(index: bigint): void
}

export class SimulatedRaftStorage implements RaftStorage {
  readonly stored: StoredState
  readonly #disk: RaftDisk
  readonly #ports: StoragePorts
  #inFlight: Promise<unknown> = Promise.resolve()

  private constructor(disk: RaftDisk, ports: StoragePorts) {
    checkInvariant(!disk.isLocked, 'only one process opens a disk', () => disk.key)
    this.#disk = disk
    this.#ports = ports
    this.stored = disk.open()
  }

  static async open(disk: RaftDisk, ports: StoragePorts): Promise<SimulatedRaftStorage> {
    await ports.process.sleep(ports.delayMs())
    return new SimulatedRaftStorage(disk, ports)
  }

  async persist(write: Persist): Promise<void> {
    const { onPersist } = this.#ports
    // The initial voter set is not sent until it is durable, so a bootstrap node that crashes
    // earlier may choose a different set after restarting.
    const isBootstrap = write.entries[0]?.index === 1n
    if (!isBootstrap) onPersist(write)
    await this.#execute('write', this.#disk.stagesOf(write), () => {})
    if (isBootstrap) onPersist(write)
  }

  markRestored(recoveryEpoch: number): Promise<void> {
    return this.#execute('write', [() => this.#disk.markRestored(recoveryEpoch)], () => {})
  }

  markRecovered(): Promise<void> {
    return this.#execute('write', [() => this.#disk.markRecovered()], () => {})
  }

  compact(index: bigint): Promise<void> {
    return this.#execute('write', [() => this.#disk.compact(index)], () => {})
  }

  async saveSnapshot(snapshot: Snapshot, data: Buffer): Promise<void> {
    await this.#execute('write', [() => this.#disk.saveSnapshot(snapshot, data)], () => {})
    this.#ports.onSnapshot(snapshot.index, data)
  }

  loadSnapshot(index: bigint): Promise<Buffer | undefined> {
    return this.#execute('read', [], () => decodeSnapshot(this.#disk.snapshotBytes(index)))
  }

  readSnapshot(index: bigint, offset: number, maxBytes: number) {
    return this.#execute('read', [], () => {
      const bytes = this.#disk.snapshotBytes(index)
      if (bytes === undefined) return undefined
      const data = bytes.subarray(offset, offset + maxBytes)
      return { data, isLast: offset + data.length >= bytes.length }
    })
  }

  receive(_: Snapshot, offset: number, data: Buffer): Promise<void> {
    const disk = this.#disk
    const write = () => {
      // Writing past the end of a file leaves a zero-filled hole.
      const before = Buffer.alloc(offset)
      disk.received.copy(before)
      disk.received = Buffer.concat([before, data])
    }
    return this.#execute('write', [write], () => {})
  }

  async finishReceived(snapshot: Snapshot): Promise<Buffer | undefined> {
    const state = await this.#execute('read', [], () => decodeSnapshot(this.#disk.received))
    this.#disk.received = Buffer.alloc(0)
    if (state === undefined) return undefined
    await this.saveSnapshot(snapshot, state)
    this.#ports.onReceived(snapshot.index)
    return state
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#inFlight
    await this.#ports.process.sleep(this.#ports.delayMs())
    this.#disk.isLocked = false
  }

  #execute<T>(kind: string, stages: (() => void)[], result: () => T): Promise<T> {
    const { process, delayMs, fails } = this.#ports
    const write = this.#disk.begin(stages)
    const operation = new Promise<T>((resolve, reject) => {
      const hasFailed = fails()
      process.setTimer(delayMs(), () => {
        // The effect of a failed write is unknown until the next startup.
        if (hasFailed) return reject(new FileSystemError('EIO', kind, `/${this.#disk.key}`))
        this.#disk.complete(write)
        resolve(result())
      })
    })
    this.#inFlight = Promise.allSettled([this.#inFlight, operation])
    return operation
  }
}
