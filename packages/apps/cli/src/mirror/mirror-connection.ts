import { serviceCaller } from '../services/service-call.ts'

export function mirrorPath(name: string, suffix = ''): string {
  return `/mirrors/${encodeURIComponent(name)}${suffix}`
}

export const callMirror = serviceCaller('MIRROR_UNAVAILABLE', () => 'MIRROR_REJECTED')
