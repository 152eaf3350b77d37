import { configSources, kafkaErrors } from '@naru/model'
import { apis } from '@naru/protocol'
import { withCoordinator } from '../admin/describe-group.ts'
import type { Cluster } from '../cluster.ts'
import { brokerError, isOutage, NaruError } from '../errors.ts'
import { describeGroupConfigs, setGroupConfigs } from './group-configs.ts'

const name = 'share.auto.offset.reset'

/**
 * Sets a group's `share.auto.offset.reset` unless it is set already, and reports a different value.
 * Resolves once the brokers agree, because a leader that still had `latest` would skip the existing
 * records for good. Only the call that sets the value waits for unreachable brokers.
 */
export async function initOffsetReset(cluster: Cluster, groupId: string, value: string) {
  const operation = `set ${name} of group ${groupId}`
  let hasAltered = false
  const describe = async (nodeId: number) => {
    const connection = await cluster.broker(nodeId)
    connection.versionOf(apis.shareFetch)
    const [config] = await describeGroupConfigs(connection, groupId, [name])
    const isDefault = config?.configSource !== configSources.dynamicGroup
    // A default of `latest` must be set explicitly: when the first worker joins a new group, the
    // group gets the defaults of a queue, which starts at `earliest`.
    return isDefault && (config?.value !== value || value === 'latest') ? undefined : config?.value
  }
  /** The values of the brokers, each undefined if it is a default that has to change. */
  const describeAll = async () => {
    const { brokers } = await cluster.metadata([])
    const results = await Promise.allSettled(brokers.map(({ nodeId }) => describe(nodeId)))
    const values = results.flatMap((result) =>
      result.status === 'fulfilled' ? [result.value] : [],
    )
    for (const result of results) {
      if (result.status === 'fulfilled') continue
      if (hasAltered || values.length === 0 || !isOutage(result.reason)) throw result.reason
    }
    return values
  }
  const actual = await cluster.retry(async () => {
    let values = await describeAll()
    if (values.length > 0 && values.every((entry) => entry === undefined)) {
      hasAltered = true
      await withCoordinator(cluster, groupId, (connection) =>
        setGroupConfigs(connection, groupId, { [name]: value }),
      )
      values = await describeAll()
    }
    const [first] = values
    if (first !== undefined && values.every((entry) => entry === first)) return first
    const message = 'a broker does not have the new value yet'
    throw brokerError(kafkaErrors.REQUEST_TIMED_OUT, operation, { message })
  })
  if (actual === value) return
  const message = `autoOffsetReset "${value}" has no effect: group ${groupId} has ${name}=${actual}`
  cluster.report('membership', new NaruError('NARU_INVALID', message), groupId)
}
