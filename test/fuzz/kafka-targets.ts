import { kafkaErrorByCode } from '@naru/model'
import { apis } from '@naru/protocol'
import type { ClusterBroker } from '../support/cluster-broker.ts'
import { type AnyApi, requestGenerator } from './kafka-requests.ts'
import type { Target } from './target.ts'

/** Every API that the broker advertises, in every version that it implements. */
export async function kafkaTargets(broker: ClusterBroker): Promise<Target[]> {
  const request = { clientSoftwareName: '', clientSoftwareVersion: '' }
  const response = await broker.ask(apis.apiVersions, 0, request)
  if (response === undefined) throw new Error(`Broker ${broker.id} did not respond to ApiVersions`)
  return response.apiKeys.map(({ apiKey, maxVersion }) => {
    const api = Object.values(apis).find(({ key }) => key === apiKey)
    if (api === undefined) throw new Error(`API key ${apiKey} is advertised but has no schema`)
    return target(api as AnyApi, maxVersion)
  })
}

function target(api: AnyApi, maxVersion: number): Target {
  const versions = Array.from({ length: maxVersion - api.minVersion + 1 }, (_, index) => {
    const version = api.minVersion + index
    return { version, generate: requestGenerator(api, version) }
  })
  return {
    name: api.name,
    async send({ kafka }, values) {
      const { version, generate } = values.random.pick(versions)
      const { request, frame } = generate(values)
      await kafka.sendFrame(frame)
      const hasResponse = request['acks'] !== 0
      const response = hasResponse ? await kafka.answer(api, version) : 'closed'
      if (response === 'closed' || response === 'silent') {
        await kafka[Symbol.asyncDispose]()
        return response === 'silent' ? 'timeout' : 'closed'
      }
      values.session.learn(api.name, response)
      const code = firstErrorCode(response)
      return code === 0 ? 'ok' : kafkaErrorByCode(code).name
    },
  }
}

function firstErrorCode(value: unknown): number {
  if (typeof value !== 'object' || value === null || Buffer.isBuffer(value)) return 0
  if ('errorCode' in value && value.errorCode !== 0) return value.errorCode as number
  for (const child of Object.values(value)) {
    const code = firstErrorCode(child)
    if (code !== 0) return code
  }
  return 0
}
