/**
 * Outboxes appear before, while and after their connector runs. Each transaction also writes its
 * messages to a ledger that no connector captures, from which the oracle reads what is owed.
 */
import { setTimeout as pause } from 'node:timers/promises'
import type { Settings } from '../../connect-cluster.ts'
import type { Publication } from '../postgres.ts'
import type { SqlStore } from '../sql-store.ts'
import type { Incident, Stage } from './incident.ts'

/** How long a status may take to show the failure that excuses a difference. */
const graceMs = 10_000

const relay: Settings = {
  transforms: 'outbox',
  'transforms.outbox.type': 'io.debezium.transforms.outbox.EventRouter',
  'key.converter': 'StringConverter',
  'value.converter': 'StringConverter',
}

interface Outbox {
  readonly name: string
  /** Whether its key grows with each message. Otherwise the table does not tell their order. */
  readonly isSerial: boolean
}

class Outboxes {
  readonly #stage: Stage
  readonly #incident: Incident
  readonly #store: SqlStore
  readonly #isPostgres: boolean
  readonly #captured: Outbox[] = []
  /** The outboxes whose messages a source may be unable to find, or to order. */
  readonly #excused = new Set<string>()
  readonly #logsNewTables: boolean
  #serial = 0

  constructor(stage: Stage, incident: Incident, store: SqlStore, publication: Publication) {
    this.#stage = stage
    this.#incident = incident
    this.#store = store
    this.#isPostgres = incident.database === 'postgres'
    this.#logsNewTables = !this.#isPostgres || publication.publishesAllTables
  }

  async run(): Promise<void> {
    const incident = this.#incident
    const { choices } = incident
    await this.#run(
      'CREATE TABLE ledger (n int PRIMARY KEY, outbox text, aggregateid text, owed integer)',
    )
    const first = this.#newOutbox(0, 0.2)
    await this.#createWithBacklog(first)
    if (first.isSerial) this.#excused.clear()
    const late = choices.times(1, 2, (at) => this.#newOutbox(at + 1, 0.4))
    const isAdded = new Map(
      late.map((it) => [it, choices.uses('outbox added to the filter', 0.35)]),
    )
    const filter = new Set([first, ...late.filter((it) => !isAdded.get(it))])
    await this.#configure(filter)
    let problem = await this.#follow(first)
    for (const outbox of late) {
      if (problem !== undefined) break
      await this.#run(...this.#messages(choices.pick(this.#captured)))
      const isStopped = choices.uses('outbox that appears while stopped', 0.35)
      if (isStopped) await incident.stop()
      if (isAdded.get(outbox)) {
        await this.#createWithBacklog(outbox)
        await this.#configure(filter.add(outbox))
      } else await this.#createWithMessages(outbox)
      if (isStopped) await incident.resume()
      problem = await this.#follow(outbox)
    }
    await this.#check()
    // A restart must not turn a failure into a loss.
    await incident.restart()
    await this.#check()
  }

  #newOutbox(index: number, randomKeyProbability: number): Outbox {
    const hasRandomKey = this.#incident.choices.uses('outbox with UUIDs', randomKeyProbability)
    return { name: `outbox${index}`, isSerial: !hasRandomKey }
  }

  #run(...statements: string[]): Promise<void> {
    return this.#incident.run(this.#store, ...statements)
  }

  #create({ name, isSerial }: Outbox): string {
    const types = this.#isPostgres ? ['uuid', 'bigserial'] : ['char(32)', 'bigint AUTO_INCREMENT']
    const columns = 'aggregatetype text, aggregateid text, payload text'
    return `CREATE TABLE ${name} (id ${types[Number(isSerial)]} PRIMARY KEY, ${columns})`
  }

  #message({ name, isSerial }: Outbox): string[] {
    const { choices } = this.#incident
    const id = isSerial ? 'DEFAULT' : `'${choices.bytes(16).toString('hex')}'`
    const [n, key] = [++this.#serial, choices.pick(['a', 'a', 'b'])]
    return [
      `INSERT INTO ${name} VALUES (${id}, '${name}', '${key}', '${n}')`,
      `INSERT INTO ledger VALUES (${n}, '${name}', '${key}', 1)`,
    ]
  }

  /** Some transactions. An application may delete a message as soon as it has written it. */
  #messages(outbox: Outbox): string[] {
    const { choices } = this.#incident
    const transaction = () => [
      'BEGIN',
      ...choices.times(1, 3, () => this.#message(outbox)).flat(),
      ...(choices.uses('deleted messages', 0.25) ? [`DELETE FROM ${outbox.name}`] : []),
      choices.uses('rollback', 0.1) ? 'ROLLBACK' : 'COMMIT',
    ]
    return choices.times(1, 3, transaction).flat()
  }

  /**
   * Another relay has sent and deleted the first messages, whose space later ones may reuse. They
   * are not owed, but a source may still find them in the log.
   */
  async #createWithBacklog(outbox: Outbox): Promise<void> {
    const { choices } = this.#incident
    const { name } = outbox
    await this.#run(this.#create(outbox))
    if (!choices.uses('outbox with a backlog', 0.7)) return
    this.#excused.add(name)
    const backlog = () => choices.times(2, 6, () => this.#message(outbox)).flat()
    await this.#run(...backlog())
    const sent = this.#serial
    await this.#run(
      ...backlog(),
      `DELETE FROM ${name} WHERE CAST(payload AS decimal) <= ${sent}`,
      `UPDATE ledger SET owed = 0 WHERE outbox = '${name}' AND n <= ${sent}`,
      ...(this.#isPostgres ? [`VACUUM ${name}`] : []),
      ...backlog(),
    )
  }

  async #createWithMessages(outbox: Outbox): Promise<void> {
    const { choices } = this.#incident
    const create = this.#create(outbox)
    if (!choices.uses('outbox that is written at once', 0.75)) return this.#run(create)
    if (!this.#logsNewTables) this.#excused.add(outbox.name)
    const isAtomic = this.#isPostgres && choices.uses('DDL in a transaction', 0.4)
    const first = isAtomic ? ['BEGIN', create, ...this.#message(outbox), 'COMMIT'] : [create]
    await this.#run(...first, ...this.#messages(outbox))
  }

  async #configure(filter: ReadonlySet<Outbox>): Promise<void> {
    const { namespace } = this.#store.database.dialect
    const refusal = await this.#incident.putSource(this.#store, {
      ...relay,
      'transforms.outbox.route.topic.replacement': `${this.#incident.name}.\${routedByValue}`,
      'table.include.list': [...filter].map(({ name }) => `${namespace}.${name}`).join(),
    })
    if (refusal !== undefined) throw new Error(refusal)
  }

  /** Writes an outbox once the status shows it as following. Resolves with a problem, if any. */
  async #follow(outbox: Outbox): Promise<string | undefined> {
    const incident = this.#incident
    let problem: string | undefined
    await incident.waitFor(`${outbox.name} to be following`, async () => {
      problem = await incident.problem()
      const shown = (await incident.task())?.tables?.find((it) => it.table.endsWith(outbox.name))
      return problem !== undefined || shown?.state === 'FOLLOWING'
    })
    this.#captured.push(outbox)
    await this.#run(...this.#messages(outbox))
    return problem
  }

  async #check(): Promise<void> {
    const incident = this.#incident
    let problem: string | undefined
    for (const outbox of this.#captured) {
      await this.#run(...this.#message(outbox))
      const last = String(this.#serial)
      await incident.waitFor(`the message ${last} of ${outbox.name}`, async () => {
        problem = await incident.problem()
        return problem !== undefined || (await this.#received(outbox)).some(({ n }) => n === last)
      })
      const difference = problem === undefined ? await this.#differenceOf(outbox) : undefined
      if (difference === undefined) continue
      await pause(graceMs)
      problem = await incident.problem()
      if (problem === undefined) throw new Error(difference)
    }
    if (problem !== undefined && !this.#excused.values().some((name) => problem?.includes(name)))
      throw new Error(`The relay stopped, and names no outbox that it could miss: ${problem}`)
    incident.outcome = problem === undefined ? 'equal' : 'stopped'
  }

  async #received({ name }: Outbox): Promise<{ key: string; n: string }[]> {
    const records = await this.#stage.cluster.records(`${this.#incident.name}.${name}`)
    return records.map(({ key, value }) => ({ key: String(key), n: String(value) }))
  }

  async #differenceOf(outbox: Outbox): Promise<string | undefined> {
    const query = `SELECT * FROM ledger WHERE outbox = '${outbox.name}' ORDER BY n`
    const [ledger, received] = [await this.#store.database.sql(query), await this.#received(outbox)]
    for (const key of ['a', 'b']) {
      const all = received.flatMap((it) => (it.key === key ? it.n : []))
      const owed = ledger
        .filter((row) => row['aggregateid'] === key)
        .flatMap((row) => (row['owed'] || all.includes(String(row['n'])) ? String(row['n']) : []))
      const sent = this.#stage.isExactlyOnce ? all : [...new Set(all)]
      if (owed.join() !== sent.join())
        return `the key ${key} of ${outbox.name} has the messages ${owed}, and its topic ${all}`
    }
    return undefined
  }
}

/** Every committed message arrives in order, or the relay stops and names the outbox. */
export function runOutboxes(
  incident: Incident,
  store: SqlStore,
  stage: Stage,
  publication: Publication,
): Promise<void> {
  return new Outboxes(stage, incident, store, publication).run()
}
