import type { FeatureUpdate } from '@naru/admin'
import { type KafkaError, kafkaErrors } from '@naru/model'
import { defineHandler } from '@naru/network'
import { apis, type RequestOf } from '@naru/protocol'
import { errorFields } from '../error-fields.ts'
import type { Ports } from '../ports.ts'
import { timeLeft } from '../time-left.ts'

type Update = RequestOf<typeof apis.updateFeatures>['featureUpdates'][number]

const kinds: Readonly<Record<number, FeatureUpdate['kind']>> = {
  1: 'upgrade',
  2: 'safe-downgrade',
  3: 'unsafe-downgrade',
}

export function updateFeatures({ cluster, clock }: Pick<Ports, 'cluster' | 'clock'>) {
  return defineHandler(apis.updateFeatures, async (request) => {
    const { featureUpdates, validateOnly } = request
    const timeoutMs = timeLeft(clock, request.timeoutMs)()
    const outcome = errorFields(await update(featureUpdates, { validateOnly, timeoutMs }))
    // Versions before 2 have per-feature results, which are filled only on success.
    const updated = outcome.errorCode === kafkaErrors.NONE.code ? featureUpdates : []
    const results = updated.map(({ feature }) => ({ feature, ...outcome }))
    return { ...outcome, results }
  })

  async function update(
    requested: readonly Update[],
    options: { readonly validateOnly: boolean; readonly timeoutMs: number },
  ): Promise<KafkaError | undefined> {
    const updates: FeatureUpdate[] = []
    for (const entry of requested) {
      const kind = kindOf(entry)
      if (kind === undefined) return unknownKind(entry)
      updates.push({ feature: entry.feature, level: entry.maxVersionLevel, kind })
    }
    return cluster.updateFeatures(updates, options)
  }
}

/** Version 0 has a flag, which allows every downgrade. */
function kindOf({ upgradeType, allowDowngrade }: Update): FeatureUpdate['kind'] | undefined {
  return allowDowngrade ? 'unsafe-downgrade' : kinds[upgradeType]
}

function unknownKind({ feature, upgradeType }: Update): KafkaError {
  const message = `UpgradeType for feature ${feature} must be 1, 2 or 3, got ${upgradeType}`
  return kafkaErrors.INVALID_UPDATE_VERSION.withMessage(message)
}
