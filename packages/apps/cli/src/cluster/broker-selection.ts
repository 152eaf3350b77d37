/** The `[ids...]` and `--host` arguments, with which a command selects brokers. */
import { usageError } from '@naru/cli-kit'
import { Argument, integer, Option } from '@naru/cli-kit/program'
import type { Admin } from '@naru/client'
import { brokersOfHosts } from './host-brokers.ts'

interface BrokerSelection {
  /** Such as `host kafka-4 and brokers 1, 2`. */
  readonly subject: string
  /** Returns the distinct ids, including those of the hosts' brokers. */
  resolve(admin: Admin): Promise<number[]>
}

export function brokerIdsArgument() {
  return new Argument('[ids...]', 'broker ids').argParser((text, previous: number[] = []) => [
    ...previous,
    integer('id', 0)(text),
  ])
}

export function hostsOption() {
  return new Option('--host <id>', 'all brokers with this naru.host.id; may be repeated').argParser(
    (id, previous: string[] = []) => [...previous, id],
  )
}

/** Throws a usage error if no broker is selected. */
export function selectBrokers(
  ids: readonly number[] | undefined,
  hostIds: readonly string[] = [],
): BrokerSelection {
  const listed = [...new Set(ids)]
  const names = hostIds.map((hostId) => `host ${hostId}`)
  if (listed.length > 0) names.push(formatBrokers(listed))
  if (names.length === 0) throw usageError('Specify broker ids or --host')
  return {
    subject: names.join(' and '),
    async resolve(admin) {
      const shards = hostIds.length === 0 ? [] : await brokersOfHosts(admin, hostIds)
      return [...new Set([...listed, ...shards])]
    },
  }
}

export function formatBrokers(nodeIds: readonly number[]): string {
  return `${nodeIds.length === 1 ? 'broker' : 'brokers'} ${nodeIds.join(', ')}`
}
