/** Confirms and executes a plan. */
import { pluralize } from '@naru/base'
import { confirm, exitCodes, Failure, print, printRows, successLine, warn } from '@naru/cli-kit'
import type { ChangeOptions } from '@naru/cli-kit/client'
import { settleObjects, wouldBeRetained } from '../storage/deleted-topics.ts'
import { type Change, isDestructive } from './plan/change.ts'
import { lossText, type PlanRow, planText, planView, titleOf } from './plan-view.ts'
import type { Prepared } from './prepare.ts'
import { execute } from './remote/execute.ts'

type Options = ChangeOptions & { readonly allowDataLoss?: boolean }

export async function applyPlan(prepared: Prepared, options: Options): Promise<void> {
  const { session, changes, warnings } = prepared
  const { format } = options
  const isText = format === 'table' || format === 'wide'
  const rows = [...prepared.rows]
  if (isText) await print(planText(rows))
  let failure: Failure | undefined
  let count = 0
  try {
    await confirmPlan(prepared, options, isText)
    for (const change of options.dryRun ? [] : changes) {
      const row = rows[count] as PlanRow
      rows[count] = { ...row, status: 'failed' }
      const note = await applyChange(prepared, change)
      rows[count++] = { ...row, status: 'applied' }
      if (isText) await print(successLine(titleOf(row).replace(' ', 'd ')) + note)
      else if (note !== '') warn(`topic ${change.name} is deleted`, note.trimEnd())
    }
  } catch (error) {
    const cause = session.asFailure(error)
    if (!(cause instanceof Failure)) throw cause
    failure = rows[count]?.status === 'failed' ? withOutcome(cause, rows, count) : cause
    failure.isInDocument = format === 'json'
  }
  const text = () =>
    failure?.outcome === undefined
      ? ''
      : rows
          .slice(count)
          .map((row) => `${row.status === 'failed' ? 'failed' : 'not applied'}: ${titleOf(row)}\n`)
          .join('')
  const document = { applied: count > 0, warnings, errors: failure ? [failure.toJSON()] : [] }
  await printRows(planView, rows, { format, text, document })
  if (failure !== undefined) throw failure
}

/** Resolves with a note on the objects that the change leaves in the store, or with ''. */
async function applyChange({ session, secrets }: Prepared, change: Change): Promise<string> {
  const { client } = session
  const isRetained =
    change.request.type === 'deleteTopic' && (await wouldBeRetained(client, change.name, false))
  const topic = isRetained ? await client.admin.describeTopic(change.name) : undefined
  await execute(session, secrets, change)
  if (topic === undefined) return ''
  return (await settleObjects(client, topic, false)).note ?? ''
}

async function confirmPlan({ changes, rows }: Prepared, options: Options, isShown: boolean) {
  const losses = rows.flatMap((row) => row.losses.map(lossText))
  if (losses.length > 0 && !options.allowDataLoss) {
    const lines = ['The plan would lose records; no changes were made', ...losses]
    throw new Failure('NOT_CONFIRMED', lines.join('\n'), {
      exitCode: exitCodes.notConfirmed,
      hint: 'Correct the file, or add --allow-data-loss',
    })
  }
  const count = changes.filter(isDestructive).length
  if (count === 0 || options.dryRun) return
  if (!isShown) warn('the plan cannot be undone', planText(rows.filter(isDestructive)).trimEnd())
  const expectedInput = losses.length > 0 ? 'lose records' : 'yes'
  const prompt = `Type "${expectedInput}" to continue:`
  await confirm(options, `make ${pluralize(count, 'destructive change')}`, {
    expectedInput,
    prompt,
  })
}

function withOutcome(failure: Failure, rows: readonly PlanRow[], count: number): Failure {
  return failure.withMessage(failure.message, {
    outcome: `${count} of ${pluralize(rows.length, 'change')}; stopped at ${titleOf(rows[count] as PlanRow)}`,
    hint: 'Remove the cause, and apply the file again: it continues with what still differs',
  })
}
