/**
 * Compares a table with its copy in another database while both keep changing. Full scans find the
 * *suspects*: keys whose rows differ, possibly only because the copy lags. Each suspect is read
 * again after the connectors have caught up. It becomes a *finding* if it still differs and its
 * source row has not changed meanwhile, or an undecided one if the row keeps changing. A repair
 * makes the source send the differing rows again. See docs/internals/VERIFICATION.md.
 */
import { digestOf, hashText, RangeChecksums, type Row } from './checksums.ts'
import type { Difference, Progress } from './report.ts'

/** Yields all rows, or at least those with the `ids`. */
export type Scan = (ids?: readonly string[]) => AsyncIterable<readonly Row[]>

/** A table, its copy and the pipeline between them. */
export interface TablePair {
  readonly source: Scan
  readonly copy: Scan
  /** Whether `resend` takes ids. It is known after a scan of the source. */
  readonly canResendKeys: boolean
  /**
   * Resolves when the copy has every change that the source has now. Its result yields the changes
   * that were produced after this call, up to all that the source has by then.
   */
  catchUp(): Promise<() => AsyncIterable<readonly Row[]>>
  /** Resolves when the source has produced the rows again. Default: all. */
  resend(ids?: readonly string[]): Promise<void>
}

export interface Limits {
  readonly ranges: number
  /** The memory for the keys of differing ranges. */
  readonly passBytes: number
  /** How many keys are confirmed together. */
  readonly suspects: number
  /** How often a key that keeps changing is read. */
  readonly rounds: number
  /** The comparison stops at this many differences, and a repair reloads the table. */
  readonly differences: number
}

export const defaultLimits: Limits = {
  ranges: 1 << 20,
  passBytes: 16 << 20,
  suspects: 20_000,
  rounds: 5,
  differences: 10_000,
}

/** A key that may differ. */
interface Suspect {
  readonly id: string
  /** The digest of the source's row at the last read. */
  readonly source: string
}

export interface Finding extends Suspect {
  readonly kind: Difference['kind']
  /** The indexes of the changed values. */
  readonly columns: readonly number[]
}

export interface Observer {
  onProgress(phase: Progress['phase'], rows: number): void
  onFinding(finding: Finding, isRepaired: boolean): void
}

interface State {
  readonly digest: string
  /** Only for naming the changed columns. */
  readonly cells?: Uint32Array
}

const absent: State = { digest: '' }

export class Comparison {
  /** The rows of the source. */
  rows = 0
  readonly #pair: TablePair
  readonly #observer: Observer
  readonly #limits: Limits

  constructor(pair: TablePair, observer: Observer, limits = defaultLimits) {
    this.#pair = pair
    this.#observer = observer
    this.#limits = limits
  }

  /** Resolves with false if it has stopped early, because there are too many differences. */
  async run(repairs: boolean, mayReload = repairs): Promise<boolean> {
    let remaining = 0
    for await (const suspects of this.#suspects()) {
      if (remaining >= this.#limits.differences) return false
      const findings = await this.#confirm(suspects)
      const stale = findings.filter(({ kind }) => kind === 'missing' || kind === 'changed')
      const maxKeys = this.#pair.canResendKeys ? this.#limits.differences : 1
      if (mayReload && stale.length >= maxKeys) {
        // Resend the whole table. The second run reports whichever differences remain.
        await this.#repair(findings, undefined)
        return this.run(true, false)
      }
      const open = repairs && this.#pair.canResendKeys ? await this.#repairKeys(findings) : findings
      for (const finding of open) this.#observer.onFinding(finding, false)
      remaining += open.length
    }
    return true
  }

  /** Yields the keys whose rows differed when they were read, which may be due to lag. */
  async *#suspects(): AsyncGenerator<Suspect[]> {
    const checksums = new RangeChecksums(this.#limits.ranges)
    this.rows = await this.#scanBoth('scanning', (row, sign) => checksums.add(row, sign))
    for (const isInPass of checksums.passes(this.#limits.passBytes)) {
      const suspects = await this.#locate(isInPass)
      while (suspects.length > 0) yield suspects.splice(0, this.#limits.suspects)
    }
  }

  async #locate(isInPass: (id: string) => boolean): Promise<Suspect[]> {
    const [source, copy] = [new Map<string, string>(), new Map<string, string>()]
    await this.#scanBoth('locating', (row, sign) => {
      const digests = sign === 1 ? source : copy
      if (isInPass(row.id)) digests.set(row.id, (digests.get(row.id) ?? '') + digestOf(row))
    })
    const suspects: Suspect[] = []
    for (const [id, digest] of source) {
      if (copy.get(id) !== digest) suspects.push({ id, source: digest })
    }
    for (const id of copy.keys()) if (!source.has(id)) suspects.push({ id, source: absent.digest })
    return suspects
  }

  /** Resolves with the number of the source's rows. */
  async #scanBoth(
    phase: Progress['phase'],
    visit: (row: Row, sign: 1 | -1) => void,
  ): Promise<number> {
    const scan = async (side: Scan, sign: 1 | -1) => {
      let count = 0
      for await (const rows of side()) {
        for (const row of rows) visit(row, sign)
        count += rows.length
        if (sign === 1) this.#observer.onProgress(phase, count)
      }
      return count
    }
    this.#observer.onProgress(phase, 0)
    const [count] = await Promise.all([scan(this.#pair.source, 1), scan(this.#pair.copy, -1)])
    return count
  }

  /** Returns the suspects whose difference is not lag, and those that never stopped changing. */
  async #confirm(all: readonly Suspect[]): Promise<Finding[]> {
    const findings: Finding[] = []
    let suspects = all
    for (let round = 0; round < this.#limits.rounds && suspects.length > 0; round++) {
      this.#observer.onProgress('confirming', suspects.length)
      suspects = await this.#round(suspects, findings, round > 0)
    }
    return findings.concat(suspects.map((it) => ({ ...it, kind: 'undecided', columns: [] })))
  }

  /** Adds the confirmed differences to `findings`, and returns the keys that were changing. */
  async #round(
    suspects: readonly Suspect[],
    findings: Finding[],
    acceptsChanges: boolean,
  ): Promise<Suspect[]> {
    const changes = await this.#pair.catchUp()
    const copies = await read(this.#pair.copy, suspects)
    const copyOf = (id: string) => copies.get(id) as State
    const differing = suspects.filter(({ id, source }) => copyOf(id).digest !== source)
    const sources = await read(this.#pair.source, differing)
    const open = differing.filter(({ id }) => copyOf(id).digest !== sources.get(id)?.digest)
    if (open.length === 0) return []
    // Two equal reads do not show that a row was stable: it may have changed, and changed back.
    const [changed, followed] = [new Set<string>(), new Set<string>()]
    for await (const rows of changes()) {
      for (const row of rows.filter(({ id }) => sources.has(id))) {
        changed.add(row.id)
        const digest = row.values === undefined ? absent.digest : digestOf(row)
        // A row that changes constantly may never be equal in two reads. From the second round on,
        // accept it if the copy has any of the states that the source has recently sent.
        if (acceptsChanges && digest === copyOf(row.id).digest) followed.add(row.id)
      }
    }
    return open.flatMap(({ id, source: earlier }) => {
      const source = sources.get(id) as State
      if (followed.has(id)) return []
      if (changed.has(id) || source.digest !== earlier) return { id, source: source.digest }
      findings.push(findingOf(id, source, copyOf(id)))
      return []
    })
  }

  /**
   * Returns the findings that remain. One row can block another, as when their keys are equal in
   * the copy's collation, so a repair that has had some effect is repeated once.
   */
  async #repairKeys(findings: readonly Finding[]): Promise<readonly Finding[]> {
    const repair = (open: readonly Finding[]) => {
      const ids = open.map(({ id }) => id)
      return ids.length === 0 ? open : this.#repair(open, ids)
    }
    const open = await repair(findings)
    return open.length < findings.length ? repair(open) : open
  }

  async #repair(findings: readonly Finding[], ids: string[] | undefined): Promise<Finding[]> {
    this.#observer.onProgress('repairing', findings.length)
    let remaining: Finding[]
    try {
      await this.#pair.resend(ids)
      remaining = await this.#confirm(findings)
    } catch (error) {
      for (const finding of findings) this.#observer.onFinding(finding, false)
      throw error
    }
    const open = new Set(remaining.map(({ id }) => id))
    for (const finding of findings) {
      if (!open.has(finding.id) && finding.kind !== 'undecided') {
        this.#observer.onFinding(finding, true)
      }
    }
    return remaining
  }
}

/** Returns a state for each suspect. */
async function read(scan: Scan, suspects: readonly Suspect[]): Promise<Map<string, State>> {
  const states = new Map(suspects.map(({ id }) => [id, absent]))
  if (states.size === 0) return states
  for await (const rows of scan([...states.keys()])) {
    for (const row of rows) {
      const earlier = states.get(row.id)
      if (earlier === undefined) continue
      const digest = earlier.digest + digestOf(row)
      const cells = Uint32Array.from(row.values ?? [], (value) => hashText(JSON.stringify(value)))
      states.set(row.id, earlier === absent ? { digest, cells } : { digest })
    }
  }
  return states
}

function findingOf(id: string, source: State, copy: State): Finding {
  const kind = copy === absent ? 'missing' : source === absent ? 'extra' : 'changed'
  const [expected, actual] = [source.cells, copy.cells]
  const columns = [...((actual && expected?.keys()) ?? [])].filter(
    (at) => expected?.[at] !== actual?.[at],
  )
  return { id, source: source.digest, kind, columns }
}
