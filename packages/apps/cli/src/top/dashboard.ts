/** The live dashboard of `naru top`. */
import { setTimeout as sleep } from 'node:timers/promises'
import { type Client, type ClusterEvent, NaruError } from '@naru/client'
import { type ClusterSample, clusterSnapshot, sampleCluster } from '@naru/monitoring'
import { eventLine } from '../cluster/event-rows.ts'
import { LiveScreen } from './live-screen.ts'
import { renderSnapshot } from './snapshot-view.ts'

/** Slower brokers are omitted from a sample, so that the dashboard stays current. */
export const sampleTimeoutMs = 2_000
export const sampleIntervalMs = 1_000
/** Maximum age of the events loaded at startup. */
const maxEventAgeMs = 600_000
const maxEvents = 100

/** Runs until `signal` aborts. `footer` lists the key bindings. */
export async function showDashboard(
  client: Client,
  { footer, signal }: { footer: string; signal: AbortSignal },
): Promise<void> {
  using dashboard = new Dashboard(new LiveScreen(), footer)
  const close = () => dashboard[Symbol.dispose]()
  signal.addEventListener('abort', close)
  await Promise.all([watchEvents(client, dashboard, signal), watchState(client, dashboard, signal)])
}

class Dashboard implements Disposable {
  readonly #screen: LiveScreen
  readonly #footer: string
  readonly #events: string[] = []
  #samples: readonly [ClusterSample, ClusterSample] | undefined
  /** The error that made the displayed data stale, if any. */
  #errorMessage = ''
  #isClosed = false

  constructor(screen: LiveScreen, footer: string) {
    this.#screen = screen
    this.#footer = footer
    this.#draw()
  }

  addEvent(event: ClusterEvent): void {
    this.#events.push(eventLine('table')(event).trimEnd())
    if (this.#events.length > maxEvents) this.#events.shift()
    this.#draw()
  }

  addSample(sample: ClusterSample): void {
    this.#samples = [this.#samples?.[1] ?? sample, sample]
    this.#errorMessage = ''
    this.#draw()
  }

  showError(errorMessage: string): void {
    this.#errorMessage = errorMessage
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
    const viewport = { rows, columns, events: this.#events }
    const samples = this.#samples
    const lines =
      samples === undefined ? [] : renderSnapshot(samples[1], clusterSnapshot(...samples), viewport)
    const footer =
      this.#errorMessage === '' ? this.#footer : `${this.#footer} · ${this.#errorMessage}`
    this.#screen.draw(lines, footer)
  }
}

async function watchState(
  client: Client,
  dashboard: Dashboard,
  signal: AbortSignal,
): Promise<void> {
  while (!signal.aborted) {
    try {
      dashboard.addSample(await sampleCluster(client))
    } catch (error) {
      dashboard.showError(clientErrorMessage(error))
    }
    await sleep(sampleIntervalMs, undefined, { signal }).catch(() => {})
  }
}

/** Retries while the cluster is unreachable, since brokers may restart. */
async function watchEvents(
  client: Client,
  dashboard: Dashboard,
  signal: AbortSignal,
): Promise<void> {
  for (let maxAgeMs = maxEventAgeMs; !signal.aborted; maxAgeMs = sampleIntervalMs) {
    try {
      const events = client.admin.cluster.events({ maxAgeMs, follow: true, signal })
      for await (const event of events) dashboard.addEvent(event)
    } catch (error) {
      dashboard.showError(clientErrorMessage(error))
    }
    await sleep(sampleIntervalMs, undefined, { signal }).catch(() => {})
  }
}

function clientErrorMessage(error: unknown): string {
  if (!NaruError.is(error)) throw error
  return error.message
}
