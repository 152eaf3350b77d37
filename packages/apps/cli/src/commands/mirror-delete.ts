import { confirm, printRows, successLine } from '@naru/cli-kit'
import type { MirrorStatus } from '@naru/mirror'
import { callMirror, mirrorPath } from '../mirror/mirror-connection.ts'
import { mirrorView } from '../mirror/mirror-view.ts'
import type { ServiceCallOptions } from '../services/service-call.ts'

export const view = mirrorView

export async function run(
  name: string,
  options: ServiceCallOptions & { readonly yes?: boolean; readonly dryRun?: boolean },
): Promise<void> {
  const { format, dryRun = false } = options
  const plan = `delete mirror ${name}`
  const mirror = await callMirror<MirrorStatus>(options, plan, { path: mirrorPath(name) })
  await confirm(options, plan, { expectedInput: 'y', prompt: 'Delete? (y/n)' })
  if (!dryRun) await callMirror(options, plan, { method: 'DELETE', path: mirrorPath(name) })
  const text = () => (dryRun ? `would ${plan}\n` : successLine(`deleted mirror ${name}`))
  await printRows(view, [mirror], { format, text, document: { applied: !dryRun } })
}
