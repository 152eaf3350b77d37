import type { MirrorStatus } from '@naru/mirror'
import { callMirror, mirrorPath } from '../mirror/mirror-connection.ts'
import { mirrorView, printChange } from '../mirror/mirror-view.ts'
import type { ServiceCallOptions } from '../services/service-call.ts'

const wording = { add: ['added', 'to'], remove: ['removed', 'from'] }

export function topicsCommand(action: keyof typeof wording) {
  const [verb, preposition] = wording[action]
  return {
    view: mirrorView,
    async run(name: string, topics: readonly string[], options: ServiceCallOptions) {
      const subject = `${topics.join(', ')} ${preposition} mirror ${name}`
      const request = { method: 'POST', path: mirrorPath(name, `/${action}`), body: { topics } }
      const mirror = await callMirror<MirrorStatus>(options, `${action} ${subject}`, request)
      await printChange(mirror, `${verb} ${subject}`, options)
    },
  }
}
