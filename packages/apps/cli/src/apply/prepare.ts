/** What `apply` and `diff` share: everything up to a plan that the servers have validated. */
import { pluralize, sleep } from '@naru/base'
import { exitCodes, Failure, printRows, warn } from '@naru/cli-kit'
import { withClient } from '@naru/cli-kit/client'
import { keepAlive, systemClock } from '@naru/platform'
import { readSourceFile, secretSource } from './file/read-files.ts'
import { ResourceFiles } from './file/resource-files.ts'
import { Secrets } from './file/secrets.ts'
import type { LocatedProblem } from './file/yaml-document.ts'
import type { PlanCommandOptions } from './options.ts'
import type { Change, Loss, PlanOptions } from './plan/change.ts'
import { plan } from './plan/plan.ts'
import { type PlanRow, planView } from './plan-view.ts'
import { estimate } from './remote/estimates.ts'
import { Findings, isTransient } from './remote/findings.ts'
import { observe } from './remote/observe.ts'
import { Session } from './remote/session.ts'
import { validate } from './remote/validate.ts'
import { sections } from './sections.ts'
import type { Declaration } from './state.ts'

export interface Prepared {
  readonly session: Session
  readonly secrets: Secrets
  readonly changes: readonly Change[]
  /** One for each change. */
  readonly rows: readonly PlanRow[]
  readonly warnings: readonly string[]
}

type Options = PlanCommandOptions &
  PlanOptions & {
    /** Whether a missing permission is only a warning, because nothing will be changed. */
    readonly isReadOnly: boolean
  }

const maxListedProblems = 100
const waitIntervalMs = 2_000

/**
 * Reads the files and the cluster, plans the changes, has the servers validate them, and calls
 * `use` with the result. Throws before anything is changed if there is a problem. With `--wait`,
 * the preparation is repeated while a server is unavailable, but `use` is never repeated.
 */
export async function withPlan(options: Options, use: (plan: Prepared) => Promise<void>) {
  const sources = []
  for (const path of options.file) sources.push(await readSourceFile(path))
  const files = new ResourceFiles(sources)
  const omitted: readonly string[] = sections.filter((it) => options.only?.includes(it) === false)
  const declared: Declaration = Object.fromEntries(
    Object.entries(files.declaration).filter(([section]) => !omitted.includes(section)),
  )
  const secrets = new Secrets(declared, secretSource(options.secrets))
  const problems = [...files.problems, ...secrets.problems.map((each) => files.locate(each))]
  await rejectProblems(problems, exitCodes.usage, options)

  const deadlineMs = systemClock.monotonic() + (options.wait ?? 0)
  let isPrepared = false
  let reason = ''
  for (;;) {
    try {
      return await withClient(options, 'reach the cluster', async (client, asFailure) => {
        const session = new Session(client, options, asFailure)
        const prepared = await prepare(session, { files, declared, secrets }, options)
        isPrepared = true
        await use(prepared)
      })
    } catch (error) {
      const mayRetry = !isPrepared && systemClock.monotonic() < deadlineMs
      if (!mayRetry || !(error instanceof Failure) || !isTransient(error)) throw error
      if (error.message !== reason) warn(`waiting: ${error.message}`)
      reason = error.message
      using _ = keepAlive()
      await sleep(systemClock, waitIntervalMs)
    }
  }
}

async function prepare(
  session: Session,
  input: { files: ResourceFiles; declared: Declaration; secrets: Secrets },
  options: Options,
): Promise<Prepared> {
  const { files, declared, secrets } = input
  const findings = new Findings()
  const reading = { session, secrets, findings }
  const observed = await observe(reading, declared, options.prune ?? false)
  const { changes, ...planned } = plan(declared, observed, options)
  const rejected = new Set([...findings.problems, ...planned.problems].map(({ path }) => `${path}`))
  const unchecked = changes.filter(({ path }) => !rejected.has(`${path}`))
  await validate(reading, unchecked)
  const denials = findings.denials.map((each) => files.locate(each))
  const problems = [...findings.problems, ...planned.problems].map((each) => files.locate(each))
  await rejectProblems(
    options.isReadOnly ? problems : [...problems, ...denials],
    exitCodes.failed,
    options,
  )
  const warnings = [...findings.warnings, ...planned.warnings]
  if (denials.length > 0) {
    const example = problemText(denials[0] as LocatedProblem)
    warnings.push(
      `you may not validate ${pluralize(denials.length, 'resource')}, such as ${example}`,
    )
  }
  for (const warning of warnings) warn(warning)
  const lossesOf = ({ losses = [] }: Change) => losses
  const estimates = await estimate(session.client, changes.flatMap(lossesOf))
  const measured = (loss: Loss) => ({ ...loss, ...estimates.get(loss) })
  const rows = changes.map(
    (change): PlanRow => ({ ...change, status: 'pending', losses: lossesOf(change).map(measured) }),
  )
  return { session, secrets, changes, rows, warnings }
}

function problemText({ file, line, column, message }: LocatedProblem): string {
  return `${file}:${line}:${column}: ${message}`
}

async function rejectProblems(all: LocatedProblem[], exitCode: number, { format }: Options) {
  if (all.length === 0) return
  const problems = all
    .sort((a, b) => a.file.localeCompare(b.file) || a.line - b.line || a.column - b.column)
    .slice(0, maxListedProblems)
  const count = `${all.length > problems.length ? 'more than ' : ''}${pluralize(problems.length, 'problem')}`
  const lines = [`Found ${count}; no changes were made`, ...problems.map(problemText)]
  const failure = new Failure('INVALID_RESOURCES', lines.join('\n'), { exitCode })
  if (format === 'json') {
    const { code, reason } = failure
    const errors = problems.map((problem) => ({ code, reason, ...problem }))
    await printRows(planView, [], { format, document: { applied: false, errors } })
    failure.isInDocument = true
  }
  throw failure
}
