/**
 * PostgreSQL fails over to a standby that lacks the end of the log. Each change also goes to a
 * ledger that no connector captures, so the new primary tells which changes have survived.
 */
import { setTimeout as pause } from 'node:timers/promises'
import { TcpProxy } from '@naru/fakes'
import { eventually } from '../../../support/eventually.ts'
import { reservePort } from '../../../support/reserved-ports.ts'
import type { Settings } from '../../connect-cluster.ts'
import { postgresStore } from '../postgres.ts'
import type { SqlStore } from '../sql-store.ts'
import { Choices, markerTable } from '../subject.ts'
import type { Incident, Stage } from './incident.ts'
import { type Node, startPair } from './standby.ts'

/** The seeds of a failover have the same quotient, which determines what they share. */
export const seedsPerFailover = 10

/** A port that can lead to another server, as a virtual IP address does. */
async function createAddress(resources: AsyncDisposableStack, { connection }: Node) {
  const target = { host: connection.host, port: connection.port }
  const proxy = resources.use(await TcpProxy.start(target))
  const leadTo = (port: number) => {
    target.port = port
    proxy.reset()
  }
  return { port: proxy.port, leadTo }
}

type Address = Awaited<ReturnType<typeof createAddress>>

/** One database of the pair. Its methods are the phases of a failover, in their order. */
class Failover {
  readonly incident: Incident
  readonly hasSyncedSlot: boolean
  readonly #stage: Stage
  readonly #store: SqlStore
  readonly #address: Address
  readonly #config: Settings
  /** What the source does while the old primary writes the log that the standby lacks. */
  readonly #state: 'running' | 'stopped' | 'cut off'
  #version = 0

  constructor(stage: Stage, incident: Incident, store: SqlStore, address: Address) {
    const { choices } = incident
    this.#stage = stage
    this.incident = incident
    this.#store = store
    this.#address = address
    this.hasSyncedSlot = choices.uses('synchronized slot', 0.9)
    this.#state = choices.chance(0.6)
      ? choices.oneOf({ 'failover while running': 'running' } as const)
      : choices.oneOf({
          'failover while stopped': 'stopped',
          'failover while cut off': 'cut off',
        } as const)
    this.#config = {
      'database.port': String(address.port),
      'slot.failover': String(this.hasSyncedSlot),
      'table.include.list': `public.orders,public.${markerTable}`,
    }
  }

  async start(): Promise<void> {
    const { incident } = this
    await incident.run(
      this.#store,
      `CREATE TABLE ${markerTable} (id integer PRIMARY KEY)`,
      'CREATE TABLE orders (n integer PRIMARY KEY, version integer)',
      'CREATE TABLE ledger (version integer)',
      'INSERT INTO orders VALUES (0, 0); INSERT INTO ledger VALUES (0)',
    )
    await this.#configure({})
    await incident.settle(this.#store)
    await incident.putSink(incident.topicOf(this.#store, 'orders'))
    await this.#write()
  }

  async beforeFork(): Promise<void> {
    await this.#write()
    if (this.#state === 'stopped') await this.incident.stop()
    if (this.#state === 'cut off') this.#address.leadTo(await reservePort())
    await this.#write()
    this.incident.script.push('-- the standby has the log up to here')
  }

  async afterFork(primary: Node): Promise<void> {
    const { choices } = this.incident
    if (choices.uses('lost changes', 0.5)) await this.#write()
    if (this.#state !== 'running' || !choices.uses('offset beyond the fork', 0.8)) return
    const slot = `pg_replication_slots WHERE slot_name = '${this.#store.database.name}'`
    const end = await primary.endOfLog()
    await primary.waitUntil(`confirmed_flush_lsn >= '${end}' FROM ${slot}`)
  }

  async onNewPrimary(): Promise<void> {
    this.incident.script.push('-- the primary has crashed, and the standby is promoted')
    // The first statement meets the closed connection.
    await this.#store.database.sql('SELECT').catch(() => {})
    await this.#write()
  }

  async reconnect({ connection }: Node): Promise<void> {
    this.#address.leadTo(connection.port)
    if (this.#state === 'stopped') await this.incident.resume()
    await this.#write()
    await this.incident.settle(this.#store)
  }

  async check(): Promise<void> {
    const { incident } = this
    // A gap must still be reported now that the new log is the longer one.
    if (await incident.hasFailed()) await incident.restart()
    await this.#write()
    await incident.settle(this.#store)
    const gap = await incident.problem()
    if (gap === undefined) await this.#compareWithLedger()
    else await this.#recover(gap)
    await incident.waitForCopy(this.#store, 'orders', ['n', 'version'])
    const problem = await incident.problem()
    if (problem !== undefined) throw new Error(`The copy has stopped: ${problem}`)
    incident.outcome = gap === undefined ? 'equal' : 'stopped'
  }

  async #compareWithLedger(): Promise<void> {
    const ledger = await this.#store.database.sql('SELECT version FROM ledger')
    const records = await this.#stage.cluster.records(this.incident.topicOf(this.#store, 'orders'))
    const sent = records.flatMap(({ value }) => {
      const event = JSON.parse(String(value))
      return (event?.payload ?? event)?.after?.version ?? []
    })
    const owed = ledger.map((row) => row['version'])
    const all = this.#stage.isExactlyOnce ? sent : [...new Set(sent)]
    if (all.join() !== owed.toSorted((a, b) => Number(a) - Number(b)).join())
      throw new Error(
        `no gap is reported, but the database has the changes ${owed}, and the topic ${sent}`,
      )
  }

  /** Follows the remedy of a gap. */
  async #recover(gap: string): Promise<void> {
    const { incident } = this
    if (this.hasSyncedSlot && this.#state !== 'running')
      throw new Error(`The new primary has the slot and all that the source has read, but: ${gap}`)
    if (!gap.includes('when_needed')) throw new Error(`The failure names no remedy: ${gap}`)
    await incident.stop()
    await this.#configure({ 'snapshot.mode': 'when_needed' })
    await incident.resume()
    await incident.settle(this.#store)
    await this.#write()
  }

  async #configure(more: Settings): Promise<void> {
    const refusal = await this.incident.putSource(this.#store, { ...this.#config, ...more })
    if (refusal !== undefined) throw new Error(refusal)
  }

  async #write(): Promise<void> {
    const { choices } = this.incident
    const change = () => {
      const [version, other] = [++this.#version, choices.below(this.#version)]
      const row = `n = (SELECT max(n) FROM orders WHERE n <= ${other})`
      if (choices.chance(0.15)) return `DELETE FROM orders WHERE ${row} AND n > 0`
      const write = choices.chance(0.6)
        ? `INSERT INTO orders VALUES (${version}, ${version})`
        : `UPDATE orders SET version = ${version} WHERE ${row}`
      return `WITH c AS (${write} RETURNING version) INSERT INTO ledger SELECT version FROM c`
    }
    await this.incident.run(this.#store, ...choices.times(1, 4, change))
  }
}

/** A standby keeps a slot only once the primary's needs nothing that the standby has removed. */
async function syncSlots(primary: Node, standby: Node, count: number): Promise<void> {
  let cause: unknown
  const sync = async () => {
    await primary.ask('SELECT pg_log_standby_snapshot()')
    await pause(500)
    await standby.ask('SELECT pg_sync_replication_slots()').catch((error) => (cause = error))
    const synced = 'SELECT count(*) FROM pg_replication_slots WHERE synced AND NOT temporary'
    return Number(await standby.ask(synced)) >= count || undefined
  }
  await eventually(() => `${count} synchronized slots (${cause})`, sync, 120_000)
}

/** Each source continues exactly, or reports a gap whose remedy makes its copy equal. */
export async function runFailover(stage: Stage, incidents: readonly Incident[]): Promise<void> {
  const shared = new Choices(Math.floor((incidents[0]?.choices.seed ?? 0) / seedsPerFailover))
  await using resources = new AsyncDisposableStack()
  const { primary, standby } = await startPair(resources)
  const application = await createAddress(resources, primary)
  const failovers: Failover[] = []
  for (const incident of incidents) {
    const connection = { ...primary.connection, port: application.port }
    const store = resources.use(await postgresStore({ connection }))
    failovers.push(new Failover(stage, incident, store, await createAddress(resources, primary)))
    resources.defer(() => incident.deleteConnectors())
  }
  const each = (phase: (failover: Failover) => Promise<void>) =>
    Promise.all(failovers.map((it) => it.incident.attempt(() => phase(it))))

  await each((it) => it.start())
  const synced = failovers.filter((it) => it.hasSyncedSlot && it.incident.failure === undefined)
  await syncSlots(primary, standby, synced.length)
  await each((it) => it.beforeFork())
  await standby.waitUntil(`pg_last_wal_replay_lsn() >= '${await primary.endOfLog()}'`)
  // For its log, an early promotion is the same as a lag from here on.
  await standby.ask('SELECT pg_promote()')
  await primary.pad(shared.pick([10, 100_000]))
  await each((it) => it.afterFork(primary))
  const oldEnd = await primary.endOfLog()
  await primary.server.kill()
  application.leadTo(standby.connection.port)
  await each((it) => it.onNewPrimary())
  const outgrow = async () => {
    const lack = await standby.ask(`SELECT greatest('${oldEnd}' - pg_current_wal_lsn(), 0)`)
    await standby.pad(Number(lack) + 1000)
  }
  if (shared.chance(0.6)) await outgrow()
  await each((it) => it.reconnect(standby))
  await outgrow()
  await each((it) => it.check())
}
