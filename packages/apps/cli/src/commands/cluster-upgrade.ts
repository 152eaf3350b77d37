import { confirm, printRows, successLine, type View } from '@naru/cli-kit'
import { type ChangeOptions, withClient } from '@naru/cli-kit/client'
import type { FeatureView } from '@naru/client'

interface UpgradeOptions extends ChangeOptions {
  /** Target levels by feature. Default: the highest supported level of every feature. */
  readonly feature?: Readonly<Record<string, number>>
}

interface Upgrade {
  readonly feature: string
  readonly before: number
  readonly level: number
}

export const view: View<Upgrade> = {
  kind: 'FeatureUpgrade',
  name: ({ feature }) => feature,
  fields: [
    { name: 'feature', type: 'string', value: ({ feature }) => feature },
    { name: 'before', type: 'int32', value: ({ before }) => before },
    { name: 'level', type: 'int32', value: ({ level }) => level },
  ],
}

export function run(options: UpgradeOptions): Promise<void> {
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
      isDryRun ? `would upgrade ${changes}\n` : successLine(`upgraded ${changes}`)
    await printRows(view, upgrades, { format, text, document: { applied: !isDryRun } })
  })
}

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
