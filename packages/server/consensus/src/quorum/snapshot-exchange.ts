/**
 * Takes state machine snapshots, sends them in chunks to lagging replicas, and installs received
 * snapshots. Steps run serially, outside the node's main loop.
 */

import { SerialQueue } from '@naru/async'
import type { Raft, Ready, ReceivedChunk } from '@naru/raft'
import type { RaftStorage } from '../storage/raft-storage.ts'
import type { StateMachine } from './state-machine.ts'

export interface SnapshotExchangeOptions {
  readonly raft: Raft
  readonly storage: RaftStorage
  readonly stateMachine: StateMachine
  /** Maximum snapshot bytes per message. */
  readonly chunkBytes: number
  /** Size of the persisted snapshot; 0 if there is none. */
  readonly stateBytes: number
  /** Called after the state machine is restored to `index`. */
  readonly onRestored: (index: bigint) => void
  /** Called after an input to the Raft core, which may have produced a new `Ready`. */
  readonly onProgress: () => void
  readonly onError: (error: unknown) => void
}

export class SnapshotExchange {
  readonly #options: SnapshotExchangeOptions
  readonly #queue = new SerialQueue()
  #isSnapshotting = false
  #isStopped = false
  #stateBytes: number

  constructor(options: SnapshotExchangeOptions) {
    this.#options = options
    this.#stateBytes = options.stateBytes
  }

  /** Size of the last snapshot that was taken or received. */
  get stateBytes(): number {
    return this.#stateBytes
  }

  /**
   * Snapshots the current state and compacts the log once the snapshot is durable. Does nothing
   * while another snapshot is in progress.
   */
  take(index: bigint): void {
    const { raft, storage, stateMachine } = this.#options
    const term = raft.log.termAt(index)
    if (this.#isSnapshotting || term === undefined) return
    const snapshot = { index, term, voters: raft.votersAt(index) }
    const pendingState = stateMachine.snapshot(index)
    this.#isSnapshotting = true
    this.#enqueue(async () => {
      const state = await pendingState
      this.#stateBytes = state.length
      await storage.saveSnapshot(snapshot, state)
      raft.snapshotTaken(snapshot)
      await storage.compact(raft.log.baseIndex)
      this.#isSnapshotting = false
    })
  }

  send({ to, snapshot, offset }: Ready['chunks'][number]): void {
    const { raft, storage, chunkBytes } = this.#options
    this.#enqueue(async () => {
      const chunk = await storage.readSnapshot(snapshot.index, offset, chunkBytes)
      if (chunk === undefined) raft.chunkUnavailable(to)
      else raft.sendChunk(to, { snapshot, offset, ...chunk })
    })
  }

  store(chunk: ReceivedChunk): void {
    const { raft, storage } = this.#options
    const { snapshot, offset, data, isLast } = chunk
    this.#enqueue(async () => {
      await storage.receive(snapshot, offset, data)
      if (!isLast) raft.chunkStored(chunk, true)
      else if (snapshot.index <= raft.log.commitIndex) raft.snapshotInstalled(snapshot)
      else await this.#install(chunk)
    })
  }

  /** Waits for the current step and skips the queued ones. */
  async stop(): Promise<void> {
    this.#isStopped = true
    await this.#queue.drain()
  }

  async #install(chunk: ReceivedChunk): Promise<void> {
    const { raft, storage, stateMachine, onRestored } = this.#options
    const { snapshot } = chunk
    const state = await storage.finishReceived(snapshot)
    if (state === undefined) {
      raft.chunkStored(chunk, false)
      return
    }
    const restore = await stateMachine.prepareRestore(state, snapshot.index)
    // The snapshot is obsolete if the commit index has passed it in the meantime.
    if (snapshot.index > raft.log.commitIndex) {
      restore()
      this.#stateBytes = state.length
      onRestored(snapshot.index)
    }
    raft.snapshotInstalled(snapshot)
  }

  #enqueue(work: () => Promise<void>): void {
    void this.#queue.run(async () => {
      if (this.#isStopped) return
      try {
        await work()
        this.#options.onProgress()
      } catch (error) {
        this.#options.onError(error)
      }
    })
  }
}
