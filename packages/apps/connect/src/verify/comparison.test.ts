import { SeededRandom } from '@naru/fakes'
import { describe, expect, it } from 'vitest'
import type { Row } from './checksums.ts'
import { Comparison, type Limits, type Scan, type TablePair } from './comparison.ts'

type Values = NonNullable<Row['values']>

const limits: Limits = { ranges: 16, passBytes: 2000, suspects: 7, rounds: 5, differences: 1000 }
const seeds = Array.from({ length: 200 }, (_, seed) => seed)

/** A source, its log and a lagging copy. Writers and the sink run between any two steps. */
class Replication implements TablePair {
  canResendKeys = true
  readonly table = new Map<string, Values>()
  readonly replica = new Map<string, Values>()
  readonly duplicates: Row[] = []
  readonly resent: (readonly string[] | undefined)[] = []
  /** The keys that writers change. They take few values, so that rows often change back. */
  busy: string[] = []
  readonly #random: SeededRandom
  readonly #log: Row[] = []
  #applied = 0

  constructor(seed: number, rows: number) {
    this.#random = new SeededRandom(seed)
    for (let id = 0; id < rows; id++) this.write(`[${id}]`, ['a', `${id}`])
    this.#apply(rows)
  }

  below(limit: number): number {
    return this.#random.uint32() % limit
  }

  write(id: string, values: Values | undefined): void {
    set(this.table, { id, values })
    this.#log.push({ id, values })
  }

  readonly source: Scan = (ids) => this.#scan(this.table, [], ids)
  readonly copy: Scan = (ids) => this.#scan(this.replica, this.duplicates, ids)

  async catchUp() {
    const from = this.#log.length
    this.#step()
    this.#apply(this.#log.length)
    const changes = () => this.#log.slice(from)
    const step = () => this.#step()
    return async function* () {
      step()
      yield changes()
    }
  }

  async resend(ids?: readonly string[]): Promise<void> {
    this.resent.push(ids)
    for (const id of ids ?? [...this.table.keys()]) this.write(id, this.table.get(id))
  }

  async *#scan(table: Map<string, Values>, more: Row[], ids: readonly string[] | undefined) {
    this.#step()
    for (const id of ids ?? [...table.keys()]) {
      if (table.has(id)) yield [{ id, values: table.get(id) }]
      if (this.below(4) === 0) this.#step()
    }
    yield more
  }

  #step(): void {
    for (let count = this.busy.length && this.below(4); count > 0; count--) {
      const values = [undefined, ['a', 'x'], ['a', 'y']][this.below(3)]
      this.write(this.busy[this.below(this.busy.length)] as string, values)
    }
    this.#apply(this.#applied + this.below(3))
  }

  #apply(until: number): void {
    for (const row of this.#log.slice(this.#applied, until)) {
      set(this.replica, row)
      this.#applied++
    }
  }
}

function set(table: Map<string, Values>, { id, values }: Row): void {
  if (values === undefined) table.delete(id)
  else table.set(id, values)
}

/** Damages the copy, and returns the expected findings. */
function plant(pair: Replication, count: number): string[] {
  const ids = new Set(Array.from({ length: count }, () => 10 + pair.below(50)))
  return [...ids].map((number) => {
    const id = `[${number}]`
    if (!pair.table.has(id)) {
      pair.replica.set(id, ['a', null])
      return `${id} extra `
    }
    const damage = [undefined, ['A', `${number}`], ['a', null], [false, '']] as const
    const choice = pair.below(damage.length)
    set(pair.replica, { id, values: damage[choice] })
    return `${id} ${['missing ', 'changed 0', 'changed 1', 'changed 0,1'][choice]}`
  })
}

async function compare(pair: Replication, repairs = false, overrides: Partial<Limits> = {}) {
  const found = { open: [] as string[], repaired: [] as string[], undecided: [] as string[] }
  const observer: ConstructorParameters<typeof Comparison>[1] = {
    onProgress() {},
    onFinding({ id, kind, columns }, isRepaired) {
      if (kind === 'undecided') found.undecided.push(id)
      else found[isRepaired ? 'repaired' : 'open'].push(`${id} ${kind} ${columns}`)
    },
  }
  const isComplete = await new Comparison(pair, observer, { ...limits, ...overrides }).run(repairs)
  return { ...found, open: found.open.sort(), repaired: found.repaired.sort(), isComplete }
}

const busy = ['[0]', '[1]', '[2]', '[3]', '[100]']

describe('Comparison', () => {
  it('finds exactly the planted differences while other rows change, and change back', async () => {
    let undecided = 0
    for (const seed of seeds) {
      const pair = Object.assign(new Replication(seed, 50), { busy })
      const planted = plant(pair, seed % 20)
      const result = await compare(pair)
      expect(result, `seed ${seed}`).toMatchObject({ open: planted.sort(), isComplete: true })
      expect(busy).toEqual(expect.arrayContaining(result.undecided))
      undecided += result.undecided.length
    }
    expect(undecided).toBeLessThan(seeds.length / 20)
  })

  it('repairs every difference, and sends no other settled row', async () => {
    for (const seed of seeds) {
      const pair = Object.assign(new Replication(seed, 50), { busy })
      const planted = plant(pair, seed % 20)
      const result = await compare(pair, true)
      expect(result, `seed ${seed}`).toMatchObject({ open: [], repaired: planted.sort() })
      const resent = pair.resent.flat().filter((id) => !busy.includes(id as string))
      expect(resent).toHaveLength(planted.length)
      await Object.assign(pair, { busy: [] }).catchUp()
      expect(pair.replica).toEqual(pair.table)
    }
  })

  it('finds values that two rows have exchanged, and a duplicated key', async () => {
    const pair = new Replication(1, 5)
    pair.replica.set('[1]', ['a', '2']).set('[2]', ['a', '1'])
    pair.duplicates.push({ id: '[3]', values: ['a', '3'] })
    const { open } = await compare(pair, false, { ranges: 1 })
    expect(open).toEqual(['[1] changed 1', '[2] changed 1', '[3] changed '])
  })

  it('leaves a row undecided that keeps changing and never arrives', async () => {
    const pair = new Replication(1, 5)
    const catchUp = pair.catchUp.bind(pair)
    let version = 0
    pair.replica.delete('[1]')
    pair.catchUp = async () => {
      const changes = await catchUp()
      pair.write('[1]', ['a', `v${++version}`])
      await catchUp()
      pair.replica.delete('[1]')
      return changes
    }
    expect(await compare(pair)).toMatchObject({ open: [], undecided: ['[1]'] })
  })

  it('stops at the limit of differences', async () => {
    const pair = new Replication(1, 50)
    pair.replica.clear()
    expect(await compare(pair, false, { differences: 5 })).toMatchObject({ isComplete: false })
  })

  it('reloads a table with many differences, and then deletes its extra rows', async () => {
    const pair = new Replication(1, 50)
    pair.replica.clear()
    pair.replica.set('[99]', ['a', null])
    expect(await compare(pair, true, { differences: 5 })).toMatchObject({ open: [] })
    expect(pair.resent).toEqual([undefined, ['[99]']])
    expect(pair.replica).toEqual(pair.table)
  })

  it('reloads a table whose keys cannot be requested, and reports its extra rows', async () => {
    const pair = Object.assign(new Replication(1, 5), { canResendKeys: false })
    pair.replica.delete('[1]')
    pair.replica.set('[99]', ['a', null])
    const expected = { open: ['[99] extra '], repaired: ['[1] missing '] }
    expect(await compare(pair, true)).toMatchObject(expected)
    expect(pair.resent).toEqual([undefined])
  })
})
