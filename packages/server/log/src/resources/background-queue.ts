/**
 * Keeps background work on a disk from delaying foreground writes. Each background operation waits
 * for a *turn*, in arrival order. The window (background-window.ts) limits the bytes of the turns
 * in flight.
 */
import type { Clock } from '@naru/base'
import { BackgroundWindow } from './background-window.ts'

/** Half of the disk queue. The rest is left to the foreground. */
const maxTurns = 4
/** A flush also commits the file system's journal, so small ones would waste the disk. */
const windowsPerFlush = 4
const maxFlushBytes = 8 << 20
/** Time is counted in timer ticks, so a long turn of the event loop is not blamed on the disk. */
const tickMs = 2

export type TurnKind = 'read' | 'flush'

/** The permission for one operation. Dispose of it when the operation has ended. */
export interface DiskTurn extends Disposable {
  /** How much may be transferred. A read may get less than it asked for. */
  readonly bytes: number
}

export interface DiskTurns {
  /** How much a background writer may write between two flushes. */
  readonly flushBytes: number
  acquire(kind: TurnKind, bytes: number): Promise<DiskTurn>
}

interface Waiter {
  readonly kind: TurnKind
  readonly bytes: number
  readonly resolve: (turn: DiskTurn) => void
}

export class BackgroundQueue implements DiskTurns {
  /** All bytes that background work has transferred, or is transferring. */
  totalBytes = 0
  readonly #clock: Pick<Clock, 'setTimer'>
  readonly #window = new BackgroundWindow()
  readonly #waiters: Waiter[] = []
  #turns = 0
  #usedBytes = 0
  #yieldedMs = 0
  #isPaused = false
  #isTicking = false

  constructor(clock: Pick<Clock, 'setTimer'>) {
    this.#clock = clock
  }

  /** See {@link BackgroundWindow.isEnabled}. */
  get isEnabled(): boolean {
    return this.#window.isEnabled
  }

  get isPaused(): boolean {
    return this.#isPaused
  }

  get flushBytes(): number {
    return Math.min(windowsPerFlush * this.#window.sizeBytes, maxFlushBytes)
  }

  acquire(kind: TurnKind, bytes: number): Promise<DiskTurn> {
    if (!this.isEnabled) return Promise.resolve({ bytes, [Symbol.dispose]() {} })
    return new Promise((resolve) => {
      this.#waiters.push({ kind, bytes, resolve })
      this.#admit()
    })
  }

  setPaused(isPaused: boolean): void {
    this.#isPaused = isPaused
    this.#admit()
  }

  recordLatency(latencyMs: number): void {
    this.#window.recordLatency(latencyMs)
  }

  /** Counts a durable foreground write that begins or, with a negative size, ends. */
  addForeground(bytes: number): void {
    this.#window.foregroundBytes += bytes
    if (bytes < 0) this.#admit()
  }

  #admit(): void {
    if (this.#isPaused) return
    for (let next = this.#waiters[0]; next !== undefined; next = this.#waiters[0]) {
      this.#startTicking()
      const { sizeBytes, yieldMs } = this.#window
      const bytes = next.kind === 'read' ? Math.min(next.bytes, sizeBytes) : next.bytes
      const usedBytes = next.kind === 'read' ? bytes : Math.ceil(bytes / windowsPerFlush)
      const fits = this.#turns < maxTurns && this.#usedBytes + usedBytes <= sizeBytes
      if (this.#yieldedMs < yieldMs || (this.#turns > 0 && !fits)) return
      this.#waiters.shift()
      next.resolve(this.#beginTurn(bytes, usedBytes))
    }
  }

  #beginTurn(bytes: number, usedBytes: number): DiskTurn {
    this.#turns++
    this.#usedBytes += usedBytes
    this.totalBytes += bytes
    const end = () => {
      this.#turns--
      this.#usedBytes -= usedBytes
      this.#yieldedMs = 0
      this.#window.recordCompleted(bytes)
      this.#admit()
    }
    return { bytes, [Symbol.dispose]: end }
  }

  #startTicking(): void {
    if (this.#isTicking) return
    this.#isTicking = true
    this.#clock.setTimer(tickMs, () => {
      this.#isTicking = false
      this.#yieldedMs += tickMs
      if (this.#turns > 0) {
        this.#window.recordBusy(tickMs)
        this.#startTicking()
      }
      this.#admit()
    })
  }
}

/** Fills `target` with one piece per turn. Returns the bytes read, fewer at the end of the file. */
export async function readInTurns(
  disk: DiskTurns,
  target: Uint8Array,
  read: (piece: Uint8Array, offset: number) => number | Promise<number>,
): Promise<number> {
  let filled = 0
  while (filled < target.length) {
    using turn = await disk.acquire('read', target.length - filled)
    const bytes = await read(target.subarray(filled, filled + turn.bytes), filled)
    filled += bytes
    if (bytes < turn.bytes) break
  }
  return filled
}
