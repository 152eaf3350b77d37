/**
 * `naru quorum rejoin`. After `naru quorum recover` has rebuilt the quorum from the survivor, the
 * metadata logs of the other brokers are superseded. This command lets such a broker, while it is
 * stopped, give up its metadata and keep its partitions. On a host with several shards, it handles
 * each. See docs/internals/QUORUM-RECOVERY.md.
 */
import { max } from '@naru/base'
import {
  type BrokerConfig,
  describeRejoin,
  type OfflineOptions,
  recordedRecovery,
  rejoinQuorum,
} from '@naru/broker'
import { confirm, Failure, planLine, printRows, successLine, type View } from '@naru/cli-kit'
import { examples } from '@naru/cli-kit/program'
import { naruErrors } from '@naru/model'
import { offlineCommand, readStoppedBrokers, withStoppedBroker } from '../broker/offline-command.ts'

interface Rejoin {
  readonly id: number
  readonly recoveredAtMs: bigint
  /** The copy of the metadata log. Undefined with `--dry-run`. */
  readonly backup: string | undefined
}

const view: View<Rejoin> = {
  kind: 'QuorumRejoin',
  name: ({ id }) => String(id),
  fields: [
    { name: 'id', type: 'int32', value: ({ id }) => id },
    { name: 'recoveredAtMs', type: 'int64', value: ({ recoveredAtMs }) => recoveredAtMs },
    { name: 'backup', type: 'string', value: ({ backup }) => backup },
  ],
}

export const command = offlineCommand('rejoin', view)
  .description(
    'let a stopped broker join a quorum that was recovered without it; keeps its partitions',
  )
  .addHelpText('after', examples('naru quorum rejoin -c server.properties'))

command.action(async (options) => {
  const { format, dryRun: isDryRun = false } = options
  const superseded = await findSuperseded(await readStoppedBrokers(options))
  const ids = superseded.map(({ config }) => config.nodeId)
  const [subject, its] = ids.length === 1 ? ['broker', 'its'] : ['brokers', 'their']
  const plan = `replace the metadata of ${subject} ${ids.join(', ')} with that of the recovered quorum, and keep ${its} partition logs`
  await confirm(options, plan, { expectedInput: 'y', prompt: 'Rejoin? (y/n)' })
  const rows: Rejoin[] = []
  for (const { config, recoveredAtMs } of superseded) {
    const rejoin = (broker: OfflineOptions) =>
      rejoinQuorum({ ...broker, hostRecoveryMs: recoveredAtMs })
    const backup = isDryRun ? undefined : await withStoppedBroker(config, rejoin)
    rows.push({ id: config.nodeId, recoveredAtMs, backup })
  }
  const text = () => (isDryRun ? planLine(plan) : rows.map(formatResult).join(''))
  await printRows(view, rows, { format, text, document: { applied: !isDryRun } })
})

/** The shards that have to rejoin. If there are none, throws the reason of the first shard. */
async function findSuperseded(shards: readonly BrokerConfig[]) {
  const rejections: unknown[] = []
  const skip = (error: unknown): undefined => {
    if (!(error instanceof Failure && error.code === naruErrors.RECOVERY_REJECTED.code)) throw error
    rejections.push(error)
  }
  // If the survivor is a shard of this host, it cannot start until the other shards have rejoined.
  // No running broker can then confirm the recovery, so its time is read from the shards' files.
  let hostRecoveryMs = 0n
  for (const config of shards.length > 1 ? shards : []) {
    const recordedMs = await withStoppedBroker(config, recordedRecovery).catch(skip)
    hostRecoveryMs = max(hostRecoveryMs, recordedMs ?? 0n)
  }
  rejections.length = 0
  const superseded: { config: BrokerConfig; recoveredAtMs: bigint }[] = []
  for (const config of shards) {
    const describe = (broker: OfflineOptions) => describeRejoin({ ...broker, hostRecoveryMs })
    const recoveredAtMs = await withStoppedBroker(config, describe).catch(skip)
    if (recoveredAtMs === undefined) continue
    superseded.push({ config, recoveredAtMs })
    hostRecoveryMs = max(hostRecoveryMs, recoveredAtMs)
  }
  if (superseded.length === 0) throw rejections[0]
  return superseded
}

function formatResult({ id, backup }: Rejoin): string {
  return `${successLine(`broker ${id} rejoins when it starts`)}  the previous metadata log is in ${backup}\n`
}
