import type { MirrorStatus } from '@naru/mirror'
import type { ServiceCallOptions } from '../services/service-call.ts'
import { callMirror, mirrorPath } from './mirror-connection.ts'
import { printChange } from './mirror-view.ts'

const wording = { add: ['added', 'to'], remove: ['removed', 'from'] }

export async function changeTopics(
  name: string,
  { action, topics }: { readonly action: keyof typeof wording; readonly topics: readonly string[] },
  options: ServiceCallOptions,
): Promise<void> {
  const [verb, preposition] = wording[action]
  const subject = `${topics.join(', ')} ${preposition} mirror ${name}`
  const request = { method: 'POST', path: mirrorPath(name, `/${action}`), body: { topics } }
  const mirror = await callMirror<MirrorStatus>(options, `${action} ${subject}`, request)
  await printChange(mirror, `${verb} ${subject}`, options)
}
