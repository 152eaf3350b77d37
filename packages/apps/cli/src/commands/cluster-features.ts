import { printRows, type View } from '@naru/cli-kit'
import { type ConnectionOptions, withClient } from '@naru/cli-kit/client'
import type { FeatureView } from '@naru/client'

export const view: View<FeatureView> = {
  kind: 'FeatureList',
  name: ({ feature }) => feature,
  fields: [
    { name: 'feature', type: 'string', value: ({ feature }) => feature },
    { name: 'level', type: 'int32', value: ({ level }) => level },
    { name: 'minSupported', type: 'int32', value: ({ supported }) => supported?.min },
    { name: 'maxSupported', type: 'int32', value: ({ supported }) => supported?.max },
  ],
}

export function run(options: ConnectionOptions): Promise<void> {
  return withClient(options, 'list features', async ({ admin }) => {
    await printRows(view, await admin.cluster.features(), options)
  })
}
