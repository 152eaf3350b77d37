import { printRows, type View } from '@naru/cli-kit'
import { withClient } from '@naru/cli-kit/client'
import { clientCommand, examples } from '@naru/cli-kit/program'
import type { FeatureView } from '@naru/client'

const view: View<FeatureView> = {
  kind: 'FeatureList',
  name: ({ feature }) => feature,
  fields: [
    { name: 'feature', type: 'string', value: ({ feature }) => feature },
    { name: 'level', type: 'int32', value: ({ level }) => level },
    { name: 'minSupported', type: 'int32', value: ({ supported }) => supported?.min },
    { name: 'maxSupported', type: 'int32', value: ({ supported }) => supported?.max },
  ],
}

export const command = clientCommand('features', view)
  .description('list finalized and supported feature levels')
  .addHelpText('after', examples('naru cluster features', 'naru cluster features --format json'))

command.action((options) => {
  return withClient(options, 'list features', async ({ admin }) => {
    await printRows(view, await admin.cluster.features(), options)
  })
})
