import { exitCodes, printRows, type View } from '@naru/cli-kit'
import type { Verification } from '@naru/mirror'
import { callMirror, mirrorPath } from '../mirror/mirror-connection.ts'
import type { ServiceCallOptions } from '../services/service-call.ts'

export const view: View<Verification> = {
  kind: 'MirrorVerification',
  name: ({ topic, partition }) => (partition === null ? topic : `${topic}:${partition}`),
  fields: [
    { name: 'topic', type: 'string', value: ({ topic }) => topic },
    { name: 'partition', type: 'int32', value: ({ partition }) => partition },
    { name: 'records', type: 'int64', value: ({ records }) => BigInt(records) },
    { name: 'result', type: 'string', value: ({ error }) => error ?? 'identical' },
  ],
}

export async function run(
  name: string,
  topics: readonly string[],
  options: ServiceCallOptions,
): Promise<void> {
  const request = { method: 'POST', path: mirrorPath(name, '/verify'), body: { topics } }
  const rows = await callMirror<Verification[]>(options, `verify mirror ${name}`, request)
  const healthy = rows.every(({ error }) => error === null)
  await printRows(view, rows, { format: options.format, document: { healthy } })
  if (!healthy) process.exitCode = exitCodes.unhealthy
}
