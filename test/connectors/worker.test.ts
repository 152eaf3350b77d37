import { once } from 'node:events'
import { appendFile, readFile, writeFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { catalog } from '@naru/connect'
import { schemaRegistry } from '@naru/registry'
import { startService } from '@naru/service-kit'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { naru } from '../support/naru.ts'
import { reservePorts } from '../support/reserved-ports.ts'
import { ConnectCluster, longTimeouts } from './connect-cluster.ts'

let cluster: ConnectCluster

beforeAll(async () => {
  cluster = await ConnectCluster.start({
    settings: {
      ...longTimeouts,
      'plugin.path': join(import.meta.dirname, 'plugin'),
      'key.converter.schemas.enable': 'false',
      'value.converter.schemas.enable': 'false',
      'config.providers.dir.param.allowed.paths': tmpdir(),
      'config.providers.reload.interval.ms': '100',
    },
  })
})
afterAll(() => cluster?.[Symbol.asyncDispose]())

const call = (line: string, body?: unknown) => cluster.call(line, body)
const pathOf = (name: string) => join(cluster.directory, name)
const poll = <T>(read: () => Promise<T>) => expect.poll(read, { timeout: 60_000 })
const contents = (name: string) => poll(() => readFile(pathOf(name), 'utf8'))
const offsets = async (name: string) => (await call(`GET /connectors/${name}/offsets`)).body.offsets
const sinkOffset = (name: string) => poll(async () => (await offsets(name))[0]?.offset.kafka_offset)
const retrying = (name: string) => poll(async () => (await cluster.tasks(name))[0]?.retrying)
const fileSource = (name: string) => ({
  'connector.class': 'FileStreamSource',
  file: pathOf(name),
  topic: name,
  'poll.interval.ms': '10',
})
const bufferSink = (name: string) => ({
  'connector.class': 'Buffer',
  file: pathOf(name),
  topics: name,
})

async function produce(topic: string, ...values: string[]): Promise<void> {
  await cluster.client
    .producer()
    .sendAll(values.map((value) => ({ topic, value, headers: { origin: 'test' } })))
}

describe('REST API', () => {
  it('manages a connector through its life cycle', async () => {
    const config = { ...fileSource('life'), 'tasks.max': 3, 'topic.creation.default.partitions': 2 }
    const request = { name: 'a/b c', config, initial_state: 'PAUSED' }
    const path = '/connectors/a%2Fb%20c'
    expect(await call('POST /connectors', request)).toMatchObject({
      status: 201,
      body: { name: 'a/b c', type: 'source', config: { 'tasks.max': '3' }, tasks: [{ task: 0 }] },
    })
    expect((await call('POST /connectors', request)).body).toEqual({
      error_code: 409,
      message: 'Connector a/b c already exists',
    })
    await cluster.waitForState('a%2Fb%20c', 'PAUSED')
    await writeFile(pathOf('life'), 'one\n')
    expect((await call(`PUT ${path}/resume`)).status).toBe(202)
    expect(await cluster.waitForValues('life', 1)).toEqual(['"one"'])
    expect((await cluster.client.admin.describeTopic('life')).partitions).toHaveLength(2)
    expect((await call(`GET ${path}/topics`)).body).toEqual({ 'a/b c': { topics: ['life'] } })

    const patched = await call(`PATCH ${path}/config`, { topic: 'life-2', 'tasks.max': null })
    expect(patched.body.config).not.toHaveProperty(['tasks.max'])
    await cluster.waitForState('a%2Fb%20c', 'RUNNING')
    await appendFile(pathOf('life'), 'two\n')
    expect(await cluster.waitForValues('life-2', 1)).toEqual(['"two"'])
    expect((await call('GET /connectors?expand=status&expand=info')).body['a/b c']).toMatchObject({
      info: { config: { topic: 'life-2' } },
      status: { connector: { state: 'RUNNING' }, tasks: [{ id: 0, state: 'RUNNING' }] },
    })
    expect((await call(`GET ${path}/tasks-config`)).body).toHaveProperty(
      ['a/b c-0', 'topic'],
      'life-2',
    )
    expect((await call(`POST ${path}/tasks/0/restart`)).status).toBe(204)
    expect((await call(`GET ${path}/tasks/1/status`)).status).toBe(404)
    expect((await call(`DELETE ${path}`)).status).toBe(204)
    expect((await call(`GET ${path}`)).status).toBe(404)
  })

  it('validates a config, and does not store an invalid one', async () => {
    const config = {
      name: 'invalid',
      'connector.class': 'FileStreamSink',
      'tasks.max': '0',
      fiel: 'x',
    }
    const { body } = await call(
      'PUT /connector-plugins/FileStreamSinkConnector/config/validate',
      config,
    )
    const invalid = body.configs.filter(
      ({ value }: { value: { errors: [] } }) => value.errors.length > 0,
    )
    expect(body.error_count).toBe(3)
    expect(invalid).toMatchObject([
      { definition: { name: 'tasks.max', type: 'INT' }, value: { value: '0' } },
      { definition: { name: 'file', required: true } },
      { definition: null, value: { errors: ['Unsupported option fiel; did you mean file?'] } },
    ])
    expect((await call('PUT /connectors/invalid/config', config)).body.message).toContain(
      '3 error(s)',
    )
    expect((await call('PUT /connectors/other/config', config)).status).toBe(400)
    expect((await call('POST /connectors', '{"name":')).status).toBe(400)
    expect((await call('GET /connectors')).body).not.toContain('invalid')
  })

  it('lists the plugins', async () => {
    const { body } = await call('GET /connector-plugins?connectorsOnly=false')
    expect(body).toContainEqual({ class: 'Login', type: 'source', version: '1.2.3' })
    expect(body).toContainEqual(expect.objectContaining({ class: 'HttpSink', type: 'sink' }))
    expect((await call('GET /connector-plugins/RegexRouter/config')).body).toHaveLength(2)
    expect((await call('GET /connector-plugins/Absent/config')).status).toBe(404)
  })

  it.each([[''], ['own-offsets']])(
    'alters the offsets of a stopped source in topic "%s"',
    async (topic) => {
      const name = `rewind${topic}`
      const path = `/connectors/${name}`
      const partition = { filename: pathOf(name) }
      const rewind = { offsets: [{ partition, offset: { position: 2 } }] }
      await writeFile(pathOf(name), 'a\nb\n')
      await cluster.put(name, { ...fileSource(name), 'offsets.storage.topic': topic })
      await poll(() => offsets(name)).toMatchObject([{ partition, offset: { position: 4 } }])
      expect((await call(`PATCH ${path}/offsets`, rewind)).status).toBe(400)
      await call(`PUT ${path}/stop`)
      expect((await call(`PATCH ${path}/offsets`, rewind)).status).toBe(200)
      expect((await call(`GET ${path}/status`)).body).toMatchObject({
        connector: { state: 'STOPPED' },
        tasks: [],
      })
      await call(`PUT ${path}/resume`)
      expect(await cluster.waitForValues(name, 3)).toEqual(['"a"', '"b"', '"b"'])
      await call(`PUT ${path}/stop`)
      await call(`DELETE ${path}/offsets`)
      expect(await offsets(name)).toEqual([])
      await call(
        `PATCH ${path}/offsets`,
        '{"offsets":[{"partition":{},"offset":{"lsn":9007199254740993}}]}',
      )
      expect((await call(`GET ${path}/offsets`)).text).toContain('9007199254740993')
    },
  )
})

describe('sink tasks', () => {
  it('start where the task says, and commit only what it has flushed', async () => {
    await produce('buffer', '"skipped"', '"a"', '"flush"', '"b"')
    await cluster.put('buffer', { ...bufferSink('buffer'), from: '1' })
    await sinkOffset('buffer').toBe(3)
    await call('PATCH /connectors/buffer/config', { from: null })
    await cluster.waitForState('buffer', 'RUNNING')
    await produce('buffer', '"flush"')
    await sinkOffset('buffer').toBe(5)
    await contents('buffer').toBe('buffer:a\nbuffer:flush\nbuffer:b\nbuffer:flush\n')
  })

  it('follow new topics that match, and commit under the topic before transforms', async () => {
    await cluster.put('regex', {
      ...bufferSink('regex'),
      topics: '',
      'topics.regex': 'match-\\d',
      'consumer.override.metadata.max.age.ms': '100',
      transforms: 'route',
      'transforms.route.type': 'org.apache.kafka.connect.transforms.RegexRouter',
      'transforms.route.regex': 'match-(.*)',
      'transforms.route.replacement': 'routed-$1',
    })
    await cluster.waitForState('regex', 'RUNNING')
    await produce('match-1x', '"flush"')
    await produce('match-1', '"flush"')
    await poll(() => offsets('regex')).toEqual([
      { partition: { kafka_topic: 'match-1', kafka_partition: 0 }, offset: { kafka_offset: 1 } },
    ])
    await contents('regex').toBe('routed-1:flush\n')
  })

  it('fail at a poison record, which an altered offset skips', async () => {
    await produce('poison', '"flush"', '{broken', '"flush"')
    await cluster.put('poison', bufferSink('poison'))
    const [task] = await cluster.waitForState('poison', 'FAILED')
    expect(task?.trace).toMatch(
      /offset 1 of poison:0 in VALUE_CONVERTER.*\nHint: Check that value.converter .*format\. Set errors.tolerance=all/s,
    )
    await sinkOffset('poison').toBe(1)
    await call('PUT /connectors/poison/stop')
    const partition = { kafka_topic: 'poison', kafka_partition: 0 }
    await call('PATCH /connectors/poison/offsets', {
      offsets: [{ partition, offset: { kafka_offset: 2 } }],
    })
    await call('PUT /connectors/poison/resume')
    await contents('poison').toBe('poison:flush\npoison:flush\n')
  })

  it("send invalid records to the dead-letter topic with Kafka's headers", async () => {
    await produce('mixed', '{broken', '"bad"', '"good"', '"flush"')
    await cluster.put('mixed', {
      ...bufferSink('mixed'),
      // The task reports its bad record in a later call than the one that delivered it.
      'consumer.override.max.poll.records': '1',
      'errors.tolerance': 'all',
      'errors.deadletterqueue.topic.name': 'dead',
      'errors.deadletterqueue.context.headers.enable': 'true',
    })
    await sinkOffset('mixed').toBe(4)
    await contents('mixed').toBe('mixed:good\nmixed:flush\n')
    const letters = (await cluster.records('dead')).map(({ value, headers }) => ({
      ...Object.fromEntries(
        headers.map(({ key, value }) => [key.replace('__connect.errors.', ''), String(value)]),
      ),
      value: String(value),
      headerCount: headers.length,
    }))
    const common = {
      origin: 'test',
      topic: 'mixed',
      partition: '0',
      'connector.name': 'mixed',
      headerCount: 11,
    }
    expect(letters).toMatchObject([
      { ...common, value: '{broken', offset: '0', stage: 'VALUE_CONVERTER' },
      {
        ...common,
        value: '"bad"',
        offset: '1',
        stage: 'TASK_PUT',
        'exception.message': 'The value is bad',
      },
    ])
  })

  it('report results and errors to topics, and count what they drop', async () => {
    await using server = createServer((request, response) => {
      void text(request).then((body) => response.writeHead(body === 'bad' ? 400 : 200).end(body))
    })
    await once(server.listen(0, '127.0.0.1'), 'listening')
    const skipped = async () => {
      const metrics = await (await fetch(`${cluster.worker.url}/metrics`)).text()
      return Number(
        /^naru_connect_skipped_records_total\S*connector="calls"\S* (\d+)$/m.exec(metrics)?.[1],
      )
    }
    await produce('calls', '"good"', 'null', '"bad"')
    const config = {
      'connector.class': 'HttpSink',
      topics: 'calls',
      url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
      'behavior.on.error': 'log',
      'behavior.on.null.values': 'ignore',
      'reporter.bootstrap.servers': cluster.brokers.bootstrap,
      'reporter.error.topic.value.format': 'string',
    }
    await cluster.put('calls', config)
    await sinkOffset('calls').toBe(3)
    const reports = async (topic: string) =>
      (await cluster.records(topic)).map(({ value, headers }) => `${headers[0]?.value} ${value}`)
    expect(await reports('calls-success')).toEqual(['0 "good"'])
    expect(await reports('calls-error')).toEqual([expect.stringMatching(/^2 POST .* 400: bad$/)])
    expect(await skipped()).toBe(2)
    await cluster.put('calls', { ...config, 'reporter.bootstrap.servers': 'other:9092' })
    const [task] = await cluster.waitForState('calls', 'FAILED')
    expect(task?.trace).toContain("must name a broker of the worker's cluster")
    await call('DELETE /connectors/calls')
  })
})

it('generates records, and counts those that a transform drops', async () => {
  await cluster.put('generated', {
    'connector.class': 'io.confluent.kafka.connect.datagen.DatagenConnector',
    'kafka.topic': 'generated',
    quickstart: 'orders',
    iterations: '5',
    'max.interval': '1',
    transforms: 'late',
    'transforms.late.type': 'io.confluent.connect.transforms.Filter$Value',
    'transforms.late.filter.condition': '$[?(@.orderid >= 3)]',
    'transforms.late.filter.type': 'include',
  })
  const values = await cluster.waitForValues('generated', 2)
  expect(values.map((value) => JSON.parse(value).orderid)).toEqual([3, 4])
  expect(await (await fetch(`${cluster.worker.url}/metrics`)).text()).toMatch(
    /^naru_connect_filtered_records_total\S* [3-9]$/m,
  )
  await call('DELETE /connectors/generated')
})

describe('source tasks', () => {
  it("read control messages from a topic of the worker's cluster that appears later", async () => {
    await cluster.put('relay', { 'connector.class': 'Relay' })
    await eventually('a warning', () => cluster.worker.events('topic-not-found')[0])
    await produce('control', '1', '2')
    await cluster.waitForValues('relayed', 2)
    await produce('control', '3')
    expect(await cluster.waitForValues('relayed', 3)).toEqual(['1', '2', '3'])
    await cluster.put('relay', { 'connector.class': 'Relay', servers: 'other:9092' })
    const [task] = await cluster.waitForState('relay', 'FAILED')
    expect(task?.trace).toContain("must be in the worker's cluster")
    await call('DELETE /connectors/relay')
  })
})

describe('failures', () => {
  it('skip no record while the schema registry is down, even if errors are tolerated', async () => {
    const [port] = await reservePorts(1)
    const url = `http://127.0.0.1:${port}`
    const avro = {
      'value.converter': 'AvroConverter',
      'value.converter.schema.registry.url': url,
      'errors.tolerance': 'all',
    }
    await writeFile(pathOf('avro'), 'flush\n')
    await cluster.put('to-avro', { ...fileSource('avro'), ...avro })
    await eventually('a restart', () =>
      cluster.worker.events('task-restarting').find(({ connector }) => connector === 'to-avro'),
    )
    await cluster.put('waits', {
      ...fileSource('avro'),
      ...avro,
      topic: 'waits',
      'errors.retry.timeout': '-1',
    })
    for (const name of ['to-avro', 'waits'])
      await retrying(name).toMatchObject({ reason: expect.stringContaining(`${port}`) })
    await using _ = await startService(schemaRegistry, {
      config: { 'bootstrap.servers': cluster.brokers.bootstrap, listeners: url },
    })
    await cluster.waitForValues('avro', 1)
    for (const name of ['to-avro', 'waits']) await retrying(name).toBeUndefined()
    await cluster.put('from-avro', { ...bufferSink('from-avro'), topics: 'avro', ...avro })
    await contents('from-avro').toBe('avro:flush\n')
  })

  it("show a connector's own retries in the API, the status topic, the CLI and a metric", async () => {
    let status = 503
    await using server = createServer((_, response) => response.writeHead(status).end())
    await once(server.listen(0, '127.0.0.1'), 'listening')
    await produce('busy', '1')
    await cluster.put('busy', {
      'connector.class': 'HttpSink',
      topics: 'busy',
      'http.api.url': `http://127.0.0.1:${(server.address() as AddressInfo).port}/`,
      'max.retries': '1000',
    })
    await retrying('busy').toMatchObject({ reason: expect.stringContaining('503') })
    const [task] = await cluster.tasks('busy')
    expect(task?.state).toBe('RUNNING')
    const stored = async () =>
      (await cluster.records('connect-status'))
        .filter(({ key }) => String(key) === 'status-task-busy-0')
        .map(({ value }) => JSON.parse(String(value)).retrying)
    await poll(stored).toContainEqual(task?.retrying)
    const line = `retrying since ${task?.retrying?.since}: ${task?.retrying?.reason}`
    const cli = (...words: string[]) => naru(['connect', ...words, '--url', cluster.worker.url])
    const [described, listed] = await Promise.all([cli('status', 'busy'), cli('list')])
    expect(described).toMatchObject({ code: 10, stdout: expect.stringContaining(line) })
    expect(listed.stdout).toMatch(/^busy +sink +RETRYING +1 +0 +1 +0$/m)
    expect(listed.stdout).toContain(`busy: ${line}`)
    const metrics = await (await fetch(`${cluster.worker.url}/metrics`)).text()
    expect(metrics).toContain('naru_connect_tasks_retrying{connector="busy"} 1')
    status = 200
    await sinkOffset('busy').toBe(1)
    await retrying('busy').toBeUndefined()
    await call('DELETE /connectors/busy')
  })

  it('repeat only the failed put of a sink without a buffer', async () => {
    const bodies: string[] = []
    await using server = createServer(async (request, response) => {
      bodies.push(await text(request))
      if (bodies.length === 1) await produce('once', '2')
      response.writeHead(bodies.length === 2 ? 503 : 200).end()
    })
    await once(server.listen(0, '127.0.0.1'), 'listening')
    await produce('once', '1')
    await cluster.put('once', {
      'connector.class': 'HttpSink',
      topics: 'once',
      'http.api.url': `http://127.0.0.1:${(server.address() as AddressInfo).port}/`,
      'max.retries': '0',
    })
    await sinkOffset('once').toBe(2)
    expect(bodies).toEqual(['1', '2', '2'])
    await call('DELETE /connectors/once')
  })

  it('stop a sink at deleted records, until it is told to go on', async () => {
    const config = { ...bufferSink('expiring'), 'connector.class': 'FileStreamSink' }
    const expire = (offset: bigint) =>
      cluster.client.admin.deleteRecords('expiring', new Map([[0, offset]]))
    await produce('expiring', '0', '1')
    await expire(1n)
    await cluster.put('expiring', config)
    await sinkOffset('expiring').toBe(2)
    await call('PUT /connectors/expiring/pause')
    await cluster.waitForState('expiring', 'PAUSED')
    await produce('expiring', '2', '3')
    await expire(3n)
    await call('PUT /connectors/expiring/resume')
    const [{ trace } = {}] = await cluster.waitForState('expiring', 'FAILED')
    expect(trace).toMatch(/Offsets 2 to 2 of expiring.0 were deleted.*auto.offset.reset=earliest/s)
    await contents('expiring').toBe('1\n')
    await cluster.put('expiring', { ...config, 'consumer.override.auto.offset.reset': 'earliest' })
    await contents('expiring').toBe('1\n3\n')
  })

  it('restart a task up to its limit', async () => {
    await cluster.put('flaky', {
      'connector.class': 'Login',
      password: 'flaky-s3cret',
      'errors.task.restart.max.attempts': '2',
    })
    expect(await cluster.waitForState('flaky', 'FAILED')).toMatchObject([
      { trace: 'RetriableError: Timeout for [hidden]' },
    ])
    const restarts = () =>
      cluster.worker.events('task-restarting').filter(({ connector }) => connector === 'flaky')
    await poll(async () => restarts().map(({ delayMs }) => delayMs)).toEqual([100, 200])
  })

  it('say what to do, never show a secret, and end when the secret is corrected', async () => {
    await writeFile(pathOf('password'), 'wrong-s3cret')
    await cluster.put('login', {
      'connector.class': 'Login',
      password: `\${dir:${cluster.directory}:password}`,
    })
    expect(await cluster.waitForState('login', 'FAILED')).toMatchObject([
      { trace: 'ConnectError: Access denied for [hidden]\nHint: Check password' },
    ])
    await writeFile(pathOf('password'), 's3cret')
    const restart = await call('POST /connectors/login/restart?includeTasks=true&onlyFailed=true')
    expect(restart).toMatchObject({ status: 202, body: { tasks: [{ state: 'RESTARTING' }] } })
    await cluster.waitForValues('logins', 1)
    // The task restarts by itself for a rotated secret.
    await appendFile(pathOf('password'), '-2')
    expect(await cluster.waitForValues('logins', 2)).toEqual(['6', '8'])
    expect((await call('GET /connectors?expand=status&expand=info')).text).not.toContain('s3cret')
    expect(cluster.worker.log).toContain('logging-in')
    expect(cluster.worker.log).not.toContain('s3cret')
  })

  it('stop a connector at the allowed directories', async () => {
    await cluster.put('escape', { ...fileSource('escape'), file: '/etc/passwd' })
    const [task] = await cluster.waitForState('escape', 'FAILED')
    expect(task?.trace).toContain("is not inside the worker's file.allowed.paths")
  })
})

it('has every connector of the built-in packages in the catalog, with its aliases', async () => {
  for (const name of new Set(catalog.map((entry) => entry.package))) {
    const summary = ({ name, type, aliases = [] }: (typeof catalog)[number]) => ({
      name,
      type,
      aliases: new Set(aliases),
    })
    const exported = (await import(name)).connectors.map(summary)
    expect(new Set(catalog.filter((entry) => entry.package === name).map(summary))).toEqual(
      new Set(exported),
    )
  }
})

it("refuses a change of offsets that those in the sink's target would override", async () => {
  const path = '/connectors/keeper'
  await cluster.client.admin.createTopic('keeper')
  await cluster.put('keeper', { ...bufferSink('keeper'), from: '1' })
  await call(`PUT ${path}/stop`)
  const moveTo = (kafka_offset: number) =>
    call(`PATCH ${path}/offsets`, {
      offsets: [
        { partition: { kafka_topic: 'keeper', kafka_partition: 0 }, offset: { kafka_offset } },
      ],
    })
  const rejection = { status: 409, text: expect.stringContaining('keeper:0 is at 1') }
  expect(await moveTo(0)).toMatchObject(rejection)
  expect((await moveTo(1)).status).toBe(200)
  expect(await call(`DELETE ${path}/offsets`)).toMatchObject(rejection)
  await call(`PATCH ${path}/config`, { from: '0' })
  expect((await call(`DELETE ${path}/offsets`)).status).toBe(200)
})

it('tells a source which columns its transforms hide', async () => {
  await cluster.put('masked', {
    'connector.class': 'Copier',
    topic: 'masked',
    transforms: 'unwrap,mask',
    'transforms.unwrap.type': 'ExtractNewRecordState',
    'transforms.mask.type': 'MaskField$Value',
    'transforms.mask.fields': 'ssn',
  })
  await poll(() => offsets('masked')).toHaveLength(1)
  const values = (await cluster.records('masked')).map(({ value }) => String(value))
  expect(values).toEqual(['{"hidden":["ssn"]}'])
})

it('fails a sink whose masked column was renamed while it was not running', async () => {
  const row = (field: string) =>
    JSON.stringify({
      schema: { type: 'struct', name: 'users.Value', fields: [{ field, type: 'string' }] },
      payload: { [field]: 'secret' },
    })
  const path = '/connectors/masking'
  await cluster.client.admin.createTopic('masking', { partitions: 1 })
  await produce('masking', row('ssn'))
  await cluster.put('masking', {
    'connector.class': 'FileStreamSink',
    file: pathOf('masking'),
    topics: 'masking',
    'value.converter': 'JsonConverter',
    'value.converter.schemas.enable': 'true',
    'errors.tolerance': 'all',
    transforms: 'mask',
    'transforms.mask.type': 'MaskField$Value',
    'transforms.mask.fields': 'ssn',
  })
  await sinkOffset('masking').toBe(1)
  await call(`PUT ${path}/stop`)
  await poll(() => cluster.tasks('masking')).toEqual([])
  await produce('masking', row('tax_id'))
  await call(`PUT ${path}/resume`)
  await poll(() => cluster.tasks('masking')).toMatchObject([
    { state: 'FAILED', trace: expect.stringContaining('gained tax_id') },
  ])
  await call(`PATCH ${path}/config`, { 'transforms.mask.fields': 'ssn,tax_id' })
  await sinkOffset('masking').toBe(2)
  expect(await readFile(pathOf('masking'), 'utf8')).not.toContain('secret')
})

it('refuses to reset a source while its topic would keep deleted rows', async () => {
  const path = '/connectors/copier'
  await cluster.put('copier', { 'connector.class': 'Copier', topic: 'copier' })
  await poll(() => offsets('copier')).toHaveLength(1)
  await poll(async () => (await call(`GET ${path}/topics`)).body.copier.topics).toEqual(['copier'])
  await call(`PUT ${path}/stop`)
  expect(await call(`DELETE ${path}/offsets`)).toMatchObject({
    status: 409,
    text: expect.stringContaining('deleted meanwhile in copier'),
  })
  expect(await offsets('copier')).toHaveLength(1)
  await cluster.client.admin.deleteTopic('copier')
  await poll(async () => (await call(`DELETE ${path}/offsets`)).status).toBe(200)
  expect(await offsets('copier')).toEqual([])
})

// Last, because it stops the only broker.
it('shows that tasks wait for the brokers, although the status topic is down too', async () => {
  const names = ['outage-source', 'outage-sink'] as const
  await writeFile(pathOf('outage'), 'a\n')
  await cluster.put(names[0], fileSource('outage'))
  await cluster.put(names[1], {
    ...bufferSink('outage-copy'),
    'connector.class': 'FileStreamSink',
    topics: 'outage',
  })
  await contents('outage-copy').toBe('a\n')
  await cluster.brokers.kill(1)
  await appendFile(pathOf('outage'), 'b\n')
  for (const name of names) await retrying(name).toMatchObject({ since: expect.any(String) })
  await cluster.brokers.restart(1)
  await contents('outage-copy').toContain('b\n')
  for (const name of names) await retrying(name).toBeUndefined()
})
