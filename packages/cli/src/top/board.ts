/** `naru top` on a terminal. */
import { setTimeout as pause } from 'node:timers/promises'
import { type Client, type ClusterEvent, NaruError } from '@naru/client'
import { askState } from '../cluster/cluster-state.ts'
import { eventLine } from '../cluster/event-rows.ts'
import { type ClusterSample, clusterPicture } from './cluster-picture.ts'
import { LiveScreen } from './live-screen.ts'
import { pictureLines } from './picture-text.ts'

/** A broker that takes longer is left out, or the picture would be old. */
export const answerMsMax = 2_000
/** Between two questions. */
export const sampleMs = 1_000
/** What happened lately, when it begins. */
const eventsMs = 600_000
const eventsKept = 100

/** Runs until the signal. `footer`: help for the keys. */
export async function showBoard(
  client: Client,
  { footer, signal }: { footer: string; signal: AbortSignal },
): Promise<void> {
  using board = new Board(new LiveScreen(), footer)
  const close = () => board[Symbol.dispose]()
  signal.addEventListener('abort', close)
  await Promise.all([watchEvents(client, board, signal), watchState(client, board, signal)])
}

class Board implements Disposable {
  readonly #screen: LiveScreen
  readonly #footer: string
  readonly #events: string[] = []
  #samples: readonly [ClusterSample, ClusterSample] | undefined
  /** Why what is shown is old. */
  #problem = ''
  #isClosed = false

  constructor(screen: LiveScreen, footer: string) {
    this.#screen = screen
    this.#footer = footer
    this.#draw()
  }

  happened(event: ClusterEvent): void {
    this.#events.push(eventLine('table')(event).trimEnd())
    if (this.#events.length > eventsKept) this.#events.shift()
    this.#draw()
  }

  sampled(sample: ClusterSample): void {
    this.#samples = [this.#samples?.[1] ?? sample, sample]
    this.#problem = ''
    this.#draw()
  }

  failed(problem: string): void {
    this.#problem = problem
    this.#draw()
  }

  [Symbol.dispose](): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#screen[Symbol.dispose]()
  }

  #draw(): void {
    if (this.#isClosed) return
    const { rows, columns } = this.#screen
    const around = { rows, columns, events: this.#events }
    const samples = this.#samples
    const lines =
      samples === undefined ? [] : pictureLines(samples[1], clusterPicture(...samples), around)
    const footer = this.#problem === '' ? this.#footer : `${this.#footer} · ${this.#problem}`
    this.#screen.draw(lines, footer)
  }
}

export async function sampleOf(client: Client): Promise<ClusterSample> {
  const [state, progress] = await Promise.all([
    askState(client),
    client.admin.partitions.progress().catch(unlessAnswered),
  ])
  const unreachable = await client.admin.cluster.unreachableBrokers(state.cluster)
  return { ...state, progress, unreachable }
}

async function watchState(client: Client, board: Board, signal: AbortSignal): Promise<void> {
  while (!signal.aborted) {
    try {
      board.sampled(await sampleOf(client))
    } catch (error) {
      board.failed(problemOf(error))
    }
    await pause(sampleMs, undefined, { signal }).catch(() => {})
  }
}

/** Retries when no broker can be reached: brokers come back. */
async function watchEvents(client: Client, board: Board, signal: AbortSignal): Promise<void> {
  for (let maxAgeMs = eventsMs; !signal.aborted; maxAgeMs = sampleMs) {
    try {
      const events = client.admin.cluster.events({ maxAgeMs, isFollowing: true, signal })
      for await (const event of events) board.happened(event)
    } catch (error) {
      board.failed(problemOf(error))
    }
    await pause(sampleMs, undefined, { signal }).catch(() => {})
  }
}

/** A cluster without gRPC tells no rates. */
function unlessAnswered(error: unknown): [] {
  if (!NaruError.is(error)) throw error
  return []
}

function problemOf(error: unknown): string {
  if (!NaruError.is(error)) throw error
  return error.message
}
