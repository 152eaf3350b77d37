import { confirm, planLine, printRows, successLine, usageError, type View } from '@naru/cli-kit'
import { withClient } from '@naru/cli-kit/client'
import {
  clientCommand,
  dryRunOption,
  examples,
  integer,
  type OptionsOf,
  yesOption,
} from '@naru/cli-kit/program'
import type { FeatureView } from '@naru/client'

interface Upgrade {
  readonly feature: string
  readonly before: number
  readonly level: number
}

const view: View<Upgrade> = {
  kind: 'FeatureUpgrade',
  name: ({ feature }) => feature,
  fields: [
    { name: 'feature', type: 'string', value: ({ feature }) => feature },
    { name: 'before', type: 'int32', value: ({ before }) => before },
    { name: 'level', type: 'int32', value: ({ level }) => level },
  ],
}

export const command = clientCommand('upgrade', view)
  .description('raise feature levels once all brokers run the new version')
  .option(
    '--feature <name=level>',
    'repeatable (default: all, to the highest level)',
    collectFeatureLevels,
  )
  .addOption(yesOption())
  .addOption(dryRunOption('validate and print the changes without applying them'))
  .addHelpText(
    'after',
    examples(
      'naru cluster upgrade --dry-run',
      'naru cluster upgrade --feature transaction.version=2 --yes',
    ),
  )

type UpgradeOptions = OptionsOf<typeof command>

command.action((options) => {
  const { format, dryRun: isDryRun = false } = options
  return withClient(options, 'upgrade features', async ({ admin: { cluster } }) => {
    const upgrades = planUpgrades(await cluster.features(), options.feature)
    if (upgrades.length === 0) {
      const text = () => 'nothing to upgrade\n'
      return printRows(view, [], { format, text, document: { applied: false } })
    }
    const changes = upgrades
      .map(({ feature, before, level }) => `${feature} from ${before} to ${level}`)
      .join(', ')
    await cluster.updateFeatures(upgrades, { validateOnly: true })
    await confirm(options, `upgrade ${changes}`, {
      expectedInput: 'y',
      prompt: 'Brokers that do not support these levels can no longer join. Upgrade? (y/n)',
    })
    if (!isDryRun) await cluster.updateFeatures(upgrades)
    const text = () =>
      isDryRun ? planLine(`upgrade ${changes}`) : successLine(`upgraded ${changes}`)
    await printRows(view, upgrades, { format, text, document: { applied: !isDryRun } })
  })
})

function planUpgrades(
  features: readonly FeatureView[],
  requested: UpgradeOptions['feature'],
): Upgrade[] {
  const current = new Map(features.map(({ feature, level }) => [feature, level]))
  const highest = features.map(
    ({ feature, level = 0, supported }) => [feature, supported?.max ?? level] as const,
  )
  return (requested === undefined ? highest : Object.entries(requested))
    .map(([feature, level]) => ({ feature, before: current.get(feature) ?? 0, level }))
    .filter(({ before, level }) => level !== before)
}

/** Accumulating parser for `--feature name=level`. */
function collectFeatureLevels(
  text: string,
  previous: Readonly<Record<string, number>> = {},
): Record<string, number> {
  const [, name, level] = /^([^=]+)=(.+)$/.exec(text) ?? []
  if (name && level) return { ...previous, [name]: integer(name, 1, 32_767)(level) }
  throw usageError(`--feature must be name=level, got "${text}"`)
}
