import { exitCodes, printRows } from '@naru/cli-kit'
import { examples } from '@naru/cli-kit/program'
import { planCommand } from '../apply/options.ts'
import { planText, planView } from '../apply/plan-view.ts'

export const command = planCommand('diff', planView)
  .description('show what apply would change; exits with 11 if there is anything')
  .addHelpText('after', examples('naru diff -f cluster.yaml', 'naru diff -f cluster.yaml --prune'))

command.action(async (options) => {
  const { withPlan } = await import('../apply/prepare.ts')
  await withPlan({ ...options, isReadOnly: true }, async ({ rows, warnings }) => {
    if (rows.length > 0) process.exitCode = exitCodes.drift
    const { format } = options
    await printRows(planView, rows, { format, text: () => planText(rows), document: { warnings } })
  })
})
