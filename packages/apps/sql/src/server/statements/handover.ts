/**
 * Starts a query where its predecessor has stopped. If the predecessor still holds rows that it has
 * read, the attempt fails with an `UndrainedError`. The statement then drains the predecessor
 * (cluster/drains.ts), and is planned again.
 */
import { sleep } from '@naru/base'
import type { CommittedOffset } from '@naru/client'
import { fence, findUndrained } from '@naru/streams/internal'
import type { Catalog, PersistentQuery } from '../../catalog/catalog.ts'
import type { Handover } from '../../engine/plan.ts'
import { SqlError } from '../../errors.ts'
import type { Backend } from '../backend.ts'
import { beginDrain, drainTimeoutMs, endDrain } from '../cluster/drains.ts'
import type { Session } from '../session.ts'

const pollIntervalMs = 200

class UndrainedError extends Error {
  readonly handover: Handover

  constructor(handover: Handover) {
    super(`${handover.queryId} must drain`)
    this.handover = handover
  }
}

/**
 * Returns the offsets of the predecessor. Unless it keeps running, they are final: a slow server
 * may not have seen the pause, so the group's members are fenced first. A server that rejoins
 * learns of the pause before it processes a row (cluster/pause-gate.ts).
 */
export async function inheritedOffsets(
  { context: { client }, log }: Backend,
  catalog: Catalog,
  handover: Handover,
): Promise<CommittedOffset[]> {
  const { queryId, mode, tableRepartitions } = handover
  const applicationId = log.applications.get(queryId) as string
  if (mode === 'copy') return client.admin.groups.offsets(applicationId, { requireStable: true })
  const { isPaused } = catalog.queries.get(queryId) as PersistentQuery
  if (!isPaused) throw new UndrainedError(handover)
  const offsets = await fence(client, applicationId)
  if (mode === 'fence') return offsets
  const held = await findUndrained(client, applicationId, offsets, tableRepartitions)
  if (held === undefined) return offsets
  if (mode === 'drain') throw new UndrainedError(handover)
  const message = `START_FROM would lose rows that ${queryId} has read, but still holds in ${held.topic}`
  const hint = `On the version of Naru that created ${queryId}, stop the producers of its input, and pause it when it has no lag.`
  throw new SqlError('IN_USE', message, { hint })
}

/** Repeats `attempt` while its predecessor drains. One that still exists afterward is restored. */
export async function withDrain<T>(
  backend: Backend,
  { caller }: Session,
  attempt: () => Promise<T>,
): Promise<T> {
  const { context, log, policy } = backend
  const drained = new Set<string>()
  let until: number | undefined
  try {
    for (;;) {
      const outcome = await attempt().catch((error) => {
        if (error instanceof UndrainedError) return error
        throw error
      })
      if (!(outcome instanceof UndrainedError)) return outcome
      const { queryId } = outcome.handover
      until ??= context.clock.now() + drainTimeoutMs
      drained.add(queryId)
      await beginDrain(log, queryId, until, ({ command }) => policy.admit(caller, command))
      await awaitDrained(backend, outcome.handover, until)
    }
  } finally {
    // If this fails, the drain ends by its deadline.
    for (const queryId of drained) {
      await endDrain(log, queryId, until as number).catch((err) =>
        context.logger.warn('query-drain-end-failed', { queryId, err }),
      )
    }
  }
}

/** Returns when another attempt is worthwhile. Only a check after a fence is exact. */
async function awaitDrained(
  { context: { client, clock }, log }: Backend,
  { queryId, tableRepartitions }: Handover,
  until: number,
): Promise<void> {
  let place = ''
  while (clock.now() < until) {
    await sleep(clock, pollIntervalMs)
    const applicationId = log.applications.get(queryId)
    if (applicationId === undefined || !log.catalog.queries.get(queryId)?.drain) return
    const offsets = await client.admin.groups.offsets(applicationId, { requireStable: false })
    const held = await findUndrained(client, applicationId, offsets, tableRepartitions)
    if (held === undefined) return
    place = ` from ${held.topic}`
  }
  const message = `${queryId} must first write the rows that it has read, but has not taken all of them${place} within ${drainTimeoutMs} ms. The query is unchanged`
  const hint = `EXPLAIN ${queryId} shows its errors, and what it waits for. If it only needs more time, run PAUSE ${queryId}, and repeat this statement until it succeeds.`
  throw new SqlError('IN_USE', message, { hint })
}
