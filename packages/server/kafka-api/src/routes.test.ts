import { ByteReader, ByteWriter, silentLogger } from '@naru/base'
import { emptyImage } from '@naru/metadata'
import { kafkaErrors, topicIdFromBytes } from '@naru/model'
import { Dispatcher, type Route } from '@naru/network'
import { type Action, type Interceptor, RequestPipeline } from '@naru/pipeline'
import { type Codec, hasResponseHeaderTags, writeRequestHeader } from '@naru/protocol'
import { expect, it } from 'vitest'
import type { Ports } from './ports.ts'
import { createRoutes } from './routes.ts'

const topicId = topicIdFromBytes(Buffer.alloc(16, 1))
const routes = createRoutes({
  metadata: { image: emptyImage(), features: [], lastIndex: 0n },
  partitions: { topicName: (id: string) => (id === topicId ? 'x' : undefined) },
} as unknown as Ports)
const hooks = {
  onClose() {},
  onDisconnect: () => () => {},
  attachToResponse() {},
  onNextRequest() {},
  retainRequest: () => () => {},
  pauseConnection: () => () => {},
}
const samples: Record<string, unknown> = {
  string: 'x',
  uuid: topicId,
  int64: 2n,
  bytes: Buffer.alloc(0),
}

/** A message with one element in each array, in which every resource is named `x`. */
function sample({ shape }: Codec<unknown>): unknown {
  if (shape?.kind === 'array') return [sample(shape.element)]
  if (shape?.kind !== 'struct') return samples[shape!.kind] ?? 2
  return Object.fromEntries(shape.fields.map(({ name, codec }) => [name, sample(codec)]))
}

/** Fails unless the response is synchronous. */
function send({ api }: Route, version: number, interceptor: Interceptor) {
  const writer = new ByteWriter(256)
  const codec = api.definition.request.resolve({ version, isFlexible: api.isFlexible(version) })
  writeRequestHeader(writer, api, { apiVersion: version, correlationId: 1, clientId: 'test' })
  api.encodeRequest(writer, version, sample(codec as Codec<unknown>))
  const pipeline = new RequestPipeline({ interceptors: [interceptor] })
  const dispatcher = new Dispatcher({ routes, pipeline, logger: silentLogger })
  const session = { listener: 'L', clientAddress: 'h', principal: undefined, isForwarded: false }
  const frame = Buffer.concat(dispatcher.prepare(writer.finish(), session).start(hooks) as Buffer[])
  const reader = new ByteReader(frame, hasResponseHeaderTags(api, version) ? 9 : 8)
  return { response: api.decodeResponse(reader, version), bytes: frame.length - 4 }
}

function hasError(value: unknown, code: number): boolean {
  if (typeof value !== 'object' || value === null) return false
  if ('errorCode' in value && value.errorCode === code) return true
  if ('partitionErrorCode' in value && value.partitionErrorCode === code) return true
  return Object.values(value).some((field) => hasError(field, code))
}

it.each(routes)('$api.name declares its actions and reports a denial in every version', (route) => {
  const { name, minVersion, maxVersion } = route.api
  const error = kafkaErrors.CLUSTER_AUTHORIZATION_FAILED
  for (let version = minVersion; version <= maxVersion; version++) {
    let actions: readonly Action[] = []
    const { response } = send(route, version, (request, exchange) => {
      actions = request.actions()
      exchange.throttle(7)
      return error
    })
    if (/^(ApiVersions|DescribeCluster|Sasl\w+)$/.test(name)) expect(actions).toEqual([])
    else if (name === 'ListGroups')
      expect(actions).toEqual([{ operation: 'DESCRIBE', resourceType: 'GROUP' }])
    else if (name === 'ListTransactions')
      expect(actions).toEqual([{ operation: 'DESCRIBE', resourceType: 'TRANSACTIONAL_ID' }])
    else expect(actions[0]?.resourceName, `v${version}`).toMatch(/^(x|kafka-cluster)$/)
    // Before v3, DescribeLogDirs has no top-level error code, and Kafka too responds with an empty
    // list.
    const hasErrorCode = name !== 'DescribeLogDirs' || version >= 3
    expect(hasError(response, error.code), `v${version}`).toBe(hasErrorCode)
    if (version === maxVersion && !/^(DescribeQuorum|WriteTxnMarkers|Sasl\w+)$/.test(name)) {
      expect(response).toMatchObject({ throttleTimeMs: 7 })
    }
  }
})

it('the throttle time may depend on the size of the response', () => {
  const route = routes.find(({ api }) => api.name === 'ApiVersions')!
  const { response, bytes } = send(route, 3, (_, exchange) => {
    exchange.onComplete(({ responseBytes = 0 }) => exchange.throttle(responseBytes))
    return undefined
  })
  expect(response).toMatchObject({ errorCode: 0, throttleTimeMs: bytes })
})
