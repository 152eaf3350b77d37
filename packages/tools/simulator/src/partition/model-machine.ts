/**
 * A machine with a disk and a process. The disk records how the last process exited, which is
 * reported to the controller at registration.
 */
import type { RegisteredDirectory, ShutdownKind } from '@naru/metadata'
import type { NodeId } from '@naru/model'
import { directoryOfBroker } from './model-controller.ts'
import { ModelLog } from './model-log.ts'
import type { PartitionReplica } from './partition-replica.ts'

export interface Process {
  readonly incarnation: number
  /** The index of the last metadata view applied; -1 before registration. */
  position: number
  /** Set once the process has registered. */
  replica: PartitionReplica | undefined
  /** Streams to other brokers. They serve all partitions, so they outlive a leadership. */
  readonly streams: Map<Process, Stream>
}

/** A stream opened by a follower. In-flight messages are lost when it breaks. */
export interface Stream {
  readonly follower: Process
  readonly leader: Process
  /** The ids of the subscriptions accepted on this stream. */
  readonly subscriptions: number[]
  isOpen: boolean
}

export class ModelMachine {
  readonly nodeId: NodeId
  readonly log = new ModelLog()
  process: Process | undefined
  /** Whether data was lost since the last committed registration. */
  hasLostData = false
  /** The checkpointed high watermark, which may be stale. */
  highWatermark = 0n
  #boot = 0
  #session: { brokerEpoch: bigint; boot: number; isClean: boolean } | undefined
  /** The disk state at the last clean shutdown. */
  #backup: { brokerEpoch: bigint; endOffset: bigint } | undefined

  constructor(nodeId: NodeId) {
    this.nodeId = nodeId
  }

  start(incarnation: number): void {
    this.log.flush()
    this.process = { incarnation, position: -1, replica: undefined, streams: new Map() }
  }

  /** Overwrites the previous shutdown state, which must be kept until registration succeeds. */
  onRegistered(brokerEpoch: bigint): void {
    this.#session = { brokerEpoch, boot: this.#boot, isClean: false }
  }

  /** The shutdown state to report at registration. */
  get directory(): RegisteredDirectory {
    const directoryId = directoryOfBroker(this.nodeId)
    const brokerEpoch = this.#session?.brokerEpoch ?? -1n
    return { directoryId, shutdownKind: this.#shutdownKind, brokerEpoch }
  }

  get #shutdownKind(): ShutdownKind {
    if (this.#session === undefined) return 'unknown'
    if (this.#session.isClean) return 'clean'
    return this.#session.boot === this.#boot ? 'process-crash' : 'os-crash'
  }

  kill(): void {
    this.process = undefined
  }

  stop(): void {
    this.log.flush()
    if (this.#session !== undefined) {
      this.#session.isClean = true
      this.#backup = { brokerEpoch: this.#session.brokerEpoch, endOffset: this.log.endOffset }
    }
    this.kill()
  }

  /** Drops the page cache. Data up to `keptOffset` reached the disk even without a flush. */
  losePower(retainedOffset: bigint): void {
    this.kill()
    this.#boot++
    if (this.log.loseUnflushed(retainedOffset)) this.hasLostData = true
    if (this.highWatermark > this.log.endOffset) this.highWatermark = this.log.endOffset
  }

  /** Restores the disk from its backup. Returns false if there is no usable backup. */
  restoreBackup(): boolean {
    const [backup, session] = [this.#backup, this.#session]
    if (backup === undefined || session === undefined) return false
    const { brokerEpoch, endOffset } = backup
    if (brokerEpoch === session.brokerEpoch || endOffset < this.log.startOffset) return false
    this.losePower(this.log.endOffset)
    if (endOffset < this.log.endOffset) {
      this.log.truncate(endOffset)
      this.hasLostData = true
    }
    if (this.highWatermark > this.log.endOffset) this.highWatermark = this.log.endOffset
    this.#session = { brokerEpoch, boot: this.#boot, isClean: true }
    return true
  }

  loseDisk(): void {
    this.losePower(0n)
    if (this.log.last !== undefined) this.hasLostData = true
    this.log.reset(undefined)
    this.highWatermark = 0n
    this.#session = undefined
  }
}
