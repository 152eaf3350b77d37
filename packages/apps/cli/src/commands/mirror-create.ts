import { changeEach, resolveUserPath, successLine, usageError } from '@naru/cli-kit'
import { examples, ifNotExistsOption, Option, withCompletions } from '@naru/cli-kit/program'
import type { MirrorStatus } from '@naru/mirror'
import {
  callMirror,
  mirrorCommand,
  mirrorType,
  parseList,
  sourceConfigOption,
} from '../mirror/mirror-connection.ts'
import { mirrorView } from '../mirror/mirror-view.ts'

export const command = mirrorCommand('create', mirrorView)
  .description("copy topics from another cluster to the workers' cluster")
  .argument('<name>')
  .requiredOption('--source <host:port>', 'brokers of the source cluster')
  .requiredOption('--topics <patterns>', 'comma-separated names; * matches any text', parseList)
  .addOption(
    new Option('--mode <mode>', 'keep names and offsets, or copy TOPIC to NAME.TOPIC')
      .choices(['preserve', 'prefixed'])
      .default('preserve'),
  )
  .option('--groups <patterns>', 'groups whose offsets are copied (default: *)', parseList)
  .addOption(
    withCompletions(
      new Option(
        '--include <list>',
        'any of acls, quotas and schemas (default: all, unless prefixed)',
      ).argParser(parseList),
      ['acls', 'quotas', 'schemas'],
    ),
  )
  .addOption(sourceConfigOption())
  .addOption(ifNotExistsOption(mirrorType))
  .addHelpText(
    'after',
    examples("naru mirror create legacy --source kafka:9092 --topics 'orders,payments-*'"),
  )

command.action((name, options) =>
  changeEach({ type: mirrorType, view: mirrorView, options }, [name], async () => {
    const { source, mode, topics, groups, include } = options
    if (topics.length === 0) throw usageError('--topics must name at least one topic')
    const sourceConfig = options.sourceConfig && resolveUserPath(options.sourceConfig)
    const mirror = await callMirror<MirrorStatus>(options, `create mirror ${name}`, {
      method: 'POST',
      path: '/mirrors',
      body: { name, source, sourceConfig, mode, topics, groups, include },
    })
    return { rows: [mirror], text: () => successLine(`created mirror ${name}`) }
  }),
)
