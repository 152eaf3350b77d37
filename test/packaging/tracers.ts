/**
 * Runs one application under each tracer, with kafkajs and with the packed alias, and compares what
 * the tracer records. Tracers patch a package by its name, version and files.
 */
import { once } from 'node:events'
import * as fs from 'node:fs'
import { createServer } from 'node:http'
import { createRequire } from 'node:module'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { gunzipSync } from 'node:zlib'
import { connect } from '@naru/client'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { BrokerProcess } from '../support/broker-process.ts'
import { uniqueName } from '../support/naru-and-kafka.ts'
import { root } from '../support/sources.ts'
import { Project } from './project.ts'

const dependencies = {
  '@msgpack/msgpack': '3.1.3',
  '@opentelemetry/api': '1.10.0',
  '@opentelemetry/instrumentation-kafkajs': '0.36.0',
  'dd-trace': '6.24.0',
  kafkajs: '2.2.4',
}

/** OpenTelemetry's SDK is slow to install, so it is linked from the checkout. */
const linkedPackages = ['sdk-metrics', 'sdk-node', 'sdk-trace']

type Fields = Record<string, unknown>

interface Span {
  readonly id: string
  readonly parent: string | undefined
  readonly links: readonly string[]
  readonly name: string
  readonly fields: Fields
}

interface Recording {
  readonly headers: Record<string, string[]>
  readonly spans: readonly Span[]
  readonly metrics: readonly Fields[]
}

interface DatadogSpan extends Fields {
  readonly meta: Record<string, string>
  readonly metrics: Fields
}

interface DatadogBucket {
  readonly Stats: readonly { Hash: bigint; ParentHash: bigint; EdgeTags: string[] }[]
  readonly Backlogs?: readonly { Tags: string[]; Value: unknown }[]
}

/** Tags that differ between any two processes, and the wording of errors. */
const volatileTags = /^(_dd\.|runtime-id$|process_id$|pathway\.hash$|error\.(message|stack)$)/

/** Receives traces, and the statistics of Data Streams Monitoring. */
async function startAgent(decode: (data: Buffer, options: object) => unknown) {
  const received: DatadogSpan[] = []
  const buckets: DatadogBucket[] = []
  const server = createServer(async (request, response) => {
    const body = await buffer(request)
    const read = (data: Buffer) => Object(decode(data, { useBigInt64: true }))
    if (request.url === '/v0.4/traces') received.push(...read(body).flat())
    if (request.url === '/v0.1/pipeline_stats') buckets.push(...read(gunzipSync(body)).Stats)
    response.end('{}')
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    recording: () => ({ spans: received.map(spanOf), metrics: dataStreamsOf(buckets) }),
    [Symbol.asyncDispose]: () => server[Symbol.asyncDispose](),
  }
}

function spanOf({
  span_id,
  parent_id,
  name,
  resource,
  service,
  type,
  error,
  meta,
  metrics,
}: DatadogSpan): Span {
  const links: { span_id: string }[] = JSON.parse(meta['_dd.span_links'] ?? '[]')
  const tags = Object.entries({ service, type, error, ...meta, ...metrics })
  return {
    id: String(span_id),
    parent: parent_id ? String(parent_id) : undefined,
    links: links.map((link) => String(BigInt(`0x${link.span_id}`))),
    name: `${name} ${resource}`,
    fields: Object.fromEntries(tags.filter(([tag]) => !volatileTags.test(tag))),
  }
}

/** The edges of each pathway and the last offsets, however they fall into the buckets of time. */
function dataStreamsOf(buckets: readonly DatadogBucket[]): Fields[] {
  const edges = new Map(buckets.flatMap(({ Stats }) => Stats.map((edge) => [edge.Hash, edge])))
  const offsets = new Map(
    buckets.flatMap(({ Backlogs = [] }) =>
      Backlogs.map(({ Tags, Value }) => [String(Tags), Number(Value)]),
    ),
  )
  return [
    ...edges.values().map(({ EdgeTags, ParentHash }) => ({
      name: 'edge',
      tags: EdgeTags,
      parent: edges.get(ParentHash)?.EdgeTags,
    })),
    ...offsets.entries().map(([tags, offset]) => ({ name: 'backlog', tags, offset })),
  ]
}

/** Replaces ids with the spans that they name, and removes what depends on time or on the run. */
function normalize({ headers, spans, metrics }: Recording, runName: string) {
  const byId = new Map(spans.map((span) => [span.id, span]))
  const describeSpan = (id: string | undefined): unknown => {
    const span = byId.get(id ?? '')
    return span
      ? {
          ...span,
          id: undefined,
          parent: describeSpan(span.parent),
          links: span.links.map(describeSpan),
        }
      : id && 'unknown'
  }
  const sorted = <T>(values: readonly unknown[]): T[] =>
    values
      .map((value) => JSON.stringify(value).replaceAll(`${runName}-`, ''))
      .sort()
      .map((text) => JSON.parse(text))
  const requests = metrics.filter(({ name }) => name === 'messaging.client.operation.duration')
  return {
    headers,
    spans: sorted<Span>(spans.map(({ id }) => describeSpan(id))),
    metrics: sorted<Fields>(metrics.filter((metric) => !requests.includes(metric))),
    requests: sorted<Fields>(requests.map(({ count, ...labels }) => labels)),
  }
}

/** Requests that only one of the clients sends, or that it sends depending on timing. */
const incidentalRequests = ['AddPartitionsToTxn', 'Heartbeat']

export function describeTracers(path: string, tarballOf: (name: string) => string): void {
  describe('under a tracer, the alias records what kafkajs records', () => {
    const tools = new Project(path)
    const npm = new Project(join(path, 'npm'))
    const pnpm = new Project(join(path, 'pnpm'))
    let broker: BrokerProcess

    beforeAll(async () => {
      tools.write('package.json', JSON.stringify({ dependencies }))
      const libraries = ['@naru/client', '@naru/internal'].map(tarballOf)
      ;[broker] = await Promise.all([
        BrokerProcess.start([
          'group.initial.rebalance.delay.ms=0',
          'offsets.topic.num.partitions=1',
          'transaction.state.log.num.partitions=1',
        ]),
        tools.install(['--omit=optional']),
        npm.install([...libraries, `kafkajs@file:${tarballOf('@naru/kafkajs')}`]),
      ])
      for (const name of linkedPackages) {
        const directory = join('node_modules/@opentelemetry', name)
        fs.symlinkSync(join(root, directory), join(path, directory))
      }
      // pnpm stores a package under its own name, and links the alias to it.
      const modules = join(pnpm.path, 'node_modules')
      fs.cpSync(join(npm.path, 'node_modules'), modules, { recursive: true })
      fs.renameSync(join(modules, 'kafkajs'), join(modules, '@naru/kafkajs'))
      fs.symlinkSync('@naru/kafkajs', join(modules, 'kafkajs'))
      for (const project of [tools, npm, pnpm]) project.copy('traced.cjs')
      // The first group and the first transaction wait for their internal topics.
      await using client = await connect(broker.bootstrap)
      await client.admin.groups.offsets('first')
      await client.producer({ transactionalId: 'first' }).initTransactions()
    })

    afterAll(() => broker?.[Symbol.asyncDispose]())

    async function record(project: Project, tool: string) {
      const name = uniqueName('traced')
      await using client = await connect(broker.bootstrap)
      for (const topic of [`${name}-orders`, `${name}-invoices`]) {
        await client.admin.createTopic(topic, { partitions: 1 })
        await client.offsets(topic, 'latest')
      }
      await using agent = await startAgent(createRequire(`${path}/`)('@msgpack/msgpack').decode)
      const output = await project.run('env', [
        `DD_TRACE_AGENT_URL=${agent.url}`,
        'DD_INSTRUMENTATION_TELEMETRY_ENABLED=false',
        'DD_REMOTE_CONFIGURATION_ENABLED=false',
        'DD_TRACE_STARTUP_LOGS=false',
        'DD_CRASHTRACKING_ENABLED=false',
        ...['node', 'traced.cjs', tool, broker.bootstrap, name],
      ])
      // Node's warnings follow.
      const printed = JSON.parse(output.split('\n', 1).join())
      const { requests, ...rest } = normalize({ ...agent.recording(), ...printed }, name)
      const isExpected = (labels: Fields) =>
        !incidentalRequests.includes(String(labels['messaging.operation.name']))
      return { ...rest, requests: requests.filter(isExpected) }
    }

    async function compare(tool: string) {
      const [expected, ...actual] = await Promise.all([
        record(tools, tool),
        record(npm, tool),
        record(pnpm, tool),
      ])
      for (const recording of actual) expect(recording).toEqual(expected)
      return expected
    }

    it("OpenTelemetry's instrumentation: spans, headers, hooks and metrics", async () => {
      const { headers, spans, metrics, requests } = await compare('opentelemetry')
      expect(headers['a']).toEqual(['own', 'traceparent'])
      const fields = { hook: 'orders a', 'messaging.kafka.cluster.id': expect.any(String) }
      const parent = { name: 'send orders', fields, parent: { name: 'checkout' } }
      expect(
        spans.find(({ name, fields }) => name === 'process orders' && 'error.type' in fields),
      ).toMatchObject({ fields, parent })
      expect(new Set([...metrics, ...requests].map(({ name }) => name)).size).toBe(4)
    })

    it('dd-trace: spans, headers and Data Streams Monitoring', async () => {
      const { headers, spans, metrics } = await compare('datadog')
      expect(headers['a']).toEqual(
        expect.arrayContaining(['dd-pathway-ctx-base64', 'x-datadog-trace-id']),
      )
      const fields = { 'kafka.cluster_id': expect.any(String) }
      expect(
        spans.find(({ name, fields }) => name === 'kafka.consume orders' && fields['error']),
      ).toMatchObject({ fields, parent: { name: 'kafka.produce orders', fields } })
      expect(metrics).toContainEqual({
        name: 'backlog',
        tags: expect.stringContaining('consumer_group:billing'),
        offset: 3,
      })
      expect(metrics).toContainEqual({
        name: 'edge',
        tags: expect.arrayContaining(['group:audit']),
        parent: expect.arrayContaining(['direction:out']),
      })
    })
  })
}
