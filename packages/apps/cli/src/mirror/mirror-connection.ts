import type { View } from '@naru/cli-kit'
import { Option } from '@naru/cli-kit/program'
import { endpoints } from '../services/endpoints.ts'
import { serviceCaller, serviceResource } from '../services/service-call.ts'
import { workerCommand } from '../services/worker-command.ts'

export function mirrorCommand<Row>(name: string, view: View<Row>, timeoutMinutes = 1) {
  return workerCommand(name, view, endpoints.mirror, timeoutMinutes)
}

export function sourceConfigOption() {
  return new Option(
    '--source-config <file>',
    "client properties for the source, inside each worker's source.config.allowed.paths",
  )
}

/** Parses a comma-separated list. A repeated option adds to the list. */
export function parseList(text: string, previous: readonly string[] | undefined): string[] {
  const entries = text.split(',').map((entry) => entry.trim())
  return [...(previous ?? []), ...entries.filter((entry) => entry !== '')]
}

export function mirrorPath(name: string, suffix = ''): string {
  return `/mirrors/${encodeURIComponent(name)}${suffix}`
}

export const callMirror = serviceCaller(
  endpoints.mirror,
  'MIRROR_UNAVAILABLE',
  () => 'MIRROR_REJECTED',
)

export const mirrorType = serviceResource('mirror', '/mirrors', callMirror)
