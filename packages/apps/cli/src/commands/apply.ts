import { dryRunOption, examples, yesOption } from '@naru/cli-kit/program'
import { planCommand } from '../apply/options.ts'
import { planView } from '../apply/plan-view.ts'

export const command = planCommand('apply', planView)
  .description('make the cluster match resource files')
  .option('--allow-data-loss', 'permit deleting topics and shortening retention')
  .option('--rewrite-secrets', 'also set the secrets that cannot be compared')
  .addOption(dryRunOption('validate and print the changes without applying them'))
  .addOption(yesOption())
  .addHelpText(
    'after',
    examples(
      'naru apply -f cluster.yaml',
      'naru apply -f teams/*.yaml --secrets /run/secrets',
      'naru apply -f cluster.yaml --prune --yes',
    ),
  )

command.action(async (options) => {
  const { withPlan } = await import('../apply/prepare.ts')
  const { applyPlan } = await import('../apply/apply-plan.ts')
  await withPlan({ ...options, isReadOnly: false }, (plan) => applyPlan(plan, options))
})
