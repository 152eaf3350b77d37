/** The tables of `kafka-consumer-groups`, with the columns of Kafka's tool. Pure. */
import { formatPartition, type GroupView, type PartitionLag } from '@naru/client'

/**
 * `columns` has the minimum width of each column, by its title. A missing value becomes `-`, so
 * that scripts can split a row at its spaces.
 */
export function formatTable(
  columns: Readonly<Record<string, number>>,
  rows: readonly (readonly unknown[])[],
): string {
  const lines = [
    Object.keys(columns),
    ...rows.map((row) => row.map((cell) => String(cell ?? '') || '-')),
  ]
  const widths = Object.values(columns).map((minimum, column) =>
    lines.reduce((width, line) => Math.max(width, line[column]?.length ?? 0), minimum),
  )
  const format = (line: string[]) =>
    line.map((cell, column) => cell.padEnd(widths[column] ?? 0)).join(' ')
  return `\n${lines.map((line) => `${format(line).trimEnd()}\n`).join('')}`
}

export function offsetsTable({ groupId, members }: GroupView, lags: readonly PartitionLag[]) {
  const owners = new Map(
    members.flatMap((member) => member.assigned.map((entry) => [formatPartition(entry), member])),
  )
  const rows = lags.map((entry) => {
    const { topic, partition, committed, end } = entry
    // Kafka's lag also counts deleted records, and is unknown without a committed offset.
    const lag = committed === undefined || end === undefined ? undefined : end - committed
    const { memberId, host, clientId } = owners.get(formatPartition(entry)) ?? {}
    return [groupId, topic, partition, committed, end, lag, memberId, host, clientId]
  })
  const columns = {
    GROUP: 15,
    TOPIC: 15,
    PARTITION: 10,
    'CURRENT-OFFSET': 15,
    'LOG-END-OFFSET': 15,
    LAG: 15,
    'CONSUMER-ID': 15,
    HOST: 15,
    'CLIENT-ID': 0,
  }
  return rows.length === 0 ? '' : formatTable(columns, rows)
}

/** The column of instance ids appears only if the group has a static member. */
export function membersTable({ groupId, members }: GroupView): string {
  const hasStatic = members.some(({ instanceId }) => instanceId !== null)
  const rows = members.map(({ memberId, instanceId, host, clientId, assigned }) => {
    return [groupId, memberId, ...(hasStatic ? [instanceId] : []), host, clientId, assigned.length]
  })
  const columns = {
    GROUP: 15,
    'CONSUMER-ID': 15,
    ...(hasStatic && { 'GROUP-INSTANCE-ID': 17 }),
    HOST: 15,
    'CLIENT-ID': 15,
    '#PARTITIONS': 0,
  }
  return formatTable(columns, rows)
}

export function stateTable(
  { groupId, coordinator, assignor, state, members }: GroupView,
  brokers: readonly { readonly nodeId: number; readonly host: string; readonly port: number }[],
): string {
  const broker = brokers.find(({ nodeId }) => nodeId === coordinator)
  const address = broker === undefined ? '-' : `${broker.host}:${broker.port}`
  return formatTable(
    { GROUP: 15, 'COORDINATOR (ID)': 25, 'ASSIGNMENT-STRATEGY': 20, STATE: 20, '#MEMBERS': 0 },
    [[groupId, `${address}  (${coordinator})`, assignor, state, members.length]],
  )
}
