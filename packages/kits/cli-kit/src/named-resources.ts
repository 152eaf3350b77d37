/**
 * Runs a command on named resources: several names, `--if-exists` and `--if-not-exists`. See
 * docs/reference/COMMAND-LINE.md#scripts for the behavior.
 */
import { exitCodes } from './exit-codes.ts'
import { Failure, ReportedFailures, usageError } from './failure.ts'
import { escapeLine } from './output/escape.ts'
import {
  type Document,
  type Format,
  failureDocument,
  print,
  printRows,
  type View,
} from './output/output.ts'
import { warn } from './output/style.ts'
import type { ifExistsOption, ifNotExistsOption, OptionsOf } from './program/options.ts'

type Name = string | number

/** A kind of thing that commands create, alter and delete by name. */
export interface ResourceType<Options> {
  /** Such as `topic`. */
  readonly noun: string
  /** Rejects if that is unknown, as for a resource that the user may not describe. */
  exists(name: string, options: Options): Promise<boolean>
  /** A `Failure.reason` that proves that the resource exists, even if `exists` lags behind. */
  readonly duplicateReason?: string
}

/** The output for one name. `text` replaces the table, as in `printRows`. */
export interface Result<Row> {
  readonly rows: readonly Row[]
  readonly text?: () => string
}

type Conditions = OptionsOf<typeof ifExistsOption> & OptionsOf<typeof ifNotExistsOption>

interface Subject<Row, Options> {
  readonly type: ResourceType<Options>
  readonly view: View<Row>
  readonly options: Options & Conditions & { readonly format: Format; readonly dryRun?: boolean }
}

/**
 * Creates, alters or deletes each name in turn, and prints the results. Rejects after the last name
 * if any has failed.
 */
export function changeEach<Row, Options, N extends Name>(
  subject: Subject<Row, Options>,
  names: readonly N[],
  change: (name: N) => Promise<Result<Row>>,
): Promise<void> {
  const report = new Report(subject)
  return report.run(
    names,
    async (name) => {
      const result = await changeUnlessSkipped(subject, String(name), () => change(name))
      if (result === undefined) await report.skip(subject.type.noun, String(name))
      else await report.add(result)
    },
    () => ({ applied: report.results > 0 && subject.options.dryRun !== true }),
  )
}

/** Like {@link changeEach}, for a command that only reads. */
export function describeEach<Row, N extends Name>(
  subject: Pick<Subject<Row, unknown>, 'view' | 'options'>,
  names: readonly N[],
  describe: (name: N) => Promise<Result<Row>>,
): Promise<void> {
  const { view, options } = subject
  if (names.length > 1 && view.parts !== undefined && options.format === 'tsv') {
    const hint = 'Its lines do not show which name they belong to; use --format ndjson'
    throw usageError(`--format tsv takes one name, got ${names.length}`, hint)
  }
  const report = new Report(subject, '\n')
  return report.run(names, async (name) => report.add(await describe(name)))
}

/**
 * For a command that takes one name and prints its own result. Resolves with true, after printing
 * that as the result, if `--if-exists` or `--if-not-exists` leaves nothing to do.
 */
export async function skipIfRequested<Row, Options>(
  subject: Subject<Row, Options>,
  name: Name,
): Promise<boolean> {
  if (!(await isSkipped(subject, String(name)))) return false
  const report = new Report(subject)
  await report.skip(subject.type.noun, String(name))
  await report.end({ applied: false })
  return true
}

async function isSkipped<Row, Options>({ type, options }: Subject<Row, Options>, name: string) {
  if (options.ifExists) return !(await type.exists(name, options))
  return options.ifNotExists === true && type.exists(name, options)
}

async function changeUnlessSkipped<Row, Options>(
  subject: Subject<Row, Options>,
  name: string,
  change: () => Promise<Result<Row>>,
): Promise<Result<Row> | undefined> {
  if (await isSkipped(subject, name)) return undefined
  try {
    return await change()
  } catch (error) {
    // Another process may have created or deleted the resource since the check, so the check is
    // repeated. That is done only after a definite rejection: after a timeout, this command itself
    // may have made the change, and must not report it as skipped.
    if (!(error instanceof Failure) || error.exitCode !== exitCodes.failed) throw error
    const { type, options } = subject
    if (options.ifNotExists && error.reason === type.duplicateReason) return undefined
    if (await isSkipped(subject, name).catch(() => false)) return undefined
    throw error
  }
}

/** After these failures, the remaining names would only wait or prompt in vain. */
const finalExitCodes: readonly number[] = [exitCodes.unreachable, exitCodes.interrupted]

/** Prints each result as it arrives, except in the one document of `--format json`. */
class Report<Row> {
  results = 0
  readonly #view: View<Row>
  readonly #options: Subject<Row, unknown>['options']
  /** Printed between two results in the text formats. */
  readonly #separator: string
  readonly #rows: Row[] = []
  readonly #skipped: string[] = []
  readonly #failures: { readonly name: string; readonly failure: Failure }[] = []

  constructor({ view, options }: Pick<Subject<Row, unknown>, 'view' | 'options'>, separator = '') {
    this.#view = view
    this.#options = options
    this.#separator = separator
  }

  async run<N extends Name>(
    names: readonly N[],
    attempt: (name: N) => Promise<void>,
    document: () => Document = () => ({}),
  ): Promise<void> {
    const distinct = new Set(names)
    for (const name of distinct) {
      try {
        const final = this.#finalFailure
        if (final !== undefined) throw final.withMessage(`${name} was not attempted`, {})
        await attempt(name)
      } catch (error) {
        if (!(error instanceof Failure) || names.length === 1) throw error
        this.#failures.push({ name: String(name), failure: error })
      }
    }
    await this.end(document())
    await this.#rejectIfFailed(distinct.size)
  }

  async add({ rows, text }: Result<Row>): Promise<void> {
    const { format } = this.#options
    if (this.results++ > 0 && this.#isText) await print(this.#separator)
    if (format === 'json') this.#rows.push(...rows)
    else await printRows(this.#view, rows, { format, ...(text && { text }) })
  }

  async skip(noun: string, name: string): Promise<void> {
    this.#skipped.push(name)
    const reason = this.#options.ifExists ? 'does not exist' : 'already exists'
    const line = `skipped ${noun} ${name} · ${reason}`
    if (this.#isText) await print(`${escapeLine(line)}\n`)
    else if (this.#options.format !== 'json') warn(line)
  }

  async end(document: Document): Promise<void> {
    const { format, ifExists, ifNotExists } = this.#options
    if (format !== 'json') return
    const errors = this.#failures.map(({ name, failure }) => ({ name, ...failure.toJSON() }))
    const skipped = (ifExists || ifNotExists) && { skipped: this.#skipped }
    await printRows(this.#view, this.#rows, {
      format,
      document: { ...document, ...skipped, errors },
    })
  }

  async #rejectIfFailed(count: number): Promise<void> {
    const failures = this.#failures.map(({ failure }) => failure)
    const [first] = failures
    if (first === undefined) return
    if (this.#options.format === 'ndjson')
      for (const { name, failure } of this.#failures) await print(failureDocument(failure, name))
    // A specific exit code is used only if every name has failed with it, because it makes a claim
    // about the whole command, such as that no changes were made.
    const isUniform =
      failures.filter(({ exitCode }) => exitCode === first.exitCode).length === count
    const isInterrupted = this.#finalFailure?.exitCode === exitCodes.interrupted
    const exitCode = isUniform ? first.exitCode : exitCodes.failed
    throw new ReportedFailures(failures, isInterrupted ? exitCodes.interrupted : exitCode)
  }

  get #finalFailure(): Failure | undefined {
    return this.#failures.find(({ failure }) => finalExitCodes.includes(failure.exitCode))?.failure
  }

  get #isText(): boolean {
    return ['table', 'wide'].includes(this.#options.format)
  }
}
