import { resolveUserPath } from '@naru/cli-kit'
import type { MirrorStatus } from '@naru/mirror'
import { callMirror } from '../mirror/mirror-connection.ts'
import { mirrorView, printChange } from '../mirror/mirror-view.ts'
import type { ServiceCallOptions } from '../services/service-call.ts'

interface Options extends ServiceCallOptions {
  readonly source: string
  readonly sourceConfig?: string
  readonly mode: string
  readonly topics: readonly string[]
  readonly groups?: readonly string[]
  readonly include?: readonly string[]
}

export const view = mirrorView

export async function run(name: string, options: Options): Promise<void> {
  const { source, mode, topics, groups, include } = options
  const sourceConfig = options.sourceConfig && resolveUserPath(options.sourceConfig)
  const mirror = await callMirror<MirrorStatus>(options, `create mirror ${name}`, {
    method: 'POST',
    path: '/mirrors',
    body: { name, source, sourceConfig, mode, topics, groups, include },
  })
  await printChange(mirror, `created mirror ${name}`, options)
}
