import { Failure, interruptSignal, printHint, RowStream } from '@naru/cli-kit'
import { type ConnectionOptions, withClient } from '@naru/cli-kit/client'
import { type EventFilter, matchesFilter } from '../cluster/event-kinds.ts'
import { eventLine, eventView } from '../cluster/event-rows.ts'

export interface EventsOptions extends ConnectionOptions, EventFilter {
  /** Milliseconds. */
  readonly since: number
  readonly follow?: boolean
}

export const view = eventView

/** Prints past events and, with `--follow`, new events until the user interrupts. */
export async function run(options: EventsOptions): Promise<void> {
  const { format, since: maxAgeMs, follow = false } = options
  const output = new RowStream(eventLine(format), format === 'json' ? view.kind : undefined)
  const signal = interruptSignal()
  try {
    await withClient(options, 'read cluster events', async ({ admin }) => {
      let count = 0
      for await (const event of admin.cluster.events({ maxAgeMs, follow, signal })) {
        if (!matchesFilter(event, options)) continue
        count++
        const backpressure = output.write(event)
        if (backpressure !== undefined) await backpressure
      }
      if (count === 0) printHint('No matching events in this period; try --since 7d')
    })
    await output.end()
  } catch (error) {
    await output.end(error instanceof Failure ? error : undefined)
    throw error
  }
}
