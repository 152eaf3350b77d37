import { on, once } from 'node:events'
import { request } from 'node:http'
import { connect } from 'node:net'
import { json } from 'node:stream/consumers'
import { isNaru } from '@naru/service-kit'
import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { describeOnNaruAndKafka, uniqueName } from '../support/naru-and-kafka.ts'
import { embedded, RestClient, type RestRecord, startProxy } from '../support/rest-client.ts'

const valuesOf = (records: RestRecord[]) => records.map(({ value }) => value)

describeOnNaruAndKafka((broker) => {
  let proxy: Awaited<ReturnType<typeof startProxy>>
  let v3: RestClient
  /** The topic's name, which is also that of the group. */
  let topic: string
  const produce = (partition: number, ...values: unknown[]) =>
    proxy.call(
      `POST /topics/${topic}/partitions/${partition}`,
      { records: values.map((value) => ({ value })) },
      embedded('json'),
    )
  const assigned = async (settings = {}, via = proxy) => {
    const consumer = await via.consumer(topic, settings)
    const { status } = await consumer.call('POST /assignments', {
      partitions: [{ topic, partition: 0 }],
    })
    expect(status).toBe(204)
    return consumer
  }
  const committed = async () => (await broker.client.admin.groups.offsets(topic))[0]?.offset

  beforeAll(async () => {
    proxy = await startProxy(broker.bootstrap, { 'stream.heartbeat.ms': 100 })
    v3 = await proxy.v3()
  })
  afterAll(() => proxy?.[Symbol.asyncDispose]())
  beforeEach(async () => {
    topic = uniqueName('rest')
    const configs = [{ name: 'max.message.bytes', value: '100000' }]
    expect(
      await v3.call('POST /topics', { topic_name: topic, partitions_count: 2, configs }),
    ).toMatchObject({ status: 201 })
    // Kafka announces a leader before it leads. After its NOT_LEADER_OR_FOLLOWER, the proxy cannot
    // tell whether a record was stored, and reports a later rejection of it as retriable.
    await broker.client.offsets(topic, 'latest')
  })

  it('starts at the end by default, but skips no remaining record after a deletion', async () => {
    const defaults = { 'auto.offset.reset': undefined }
    await produce(0, 'old')
    const stopped = await assigned(defaults)
    await produce(0, 'read')
    expect(valuesOf(await stopped.read(1))).toEqual(['read'])
    await stopped.call('POST /offsets')
    await stopped.call('DELETE')
    await produce(0, 'deleted', 'kept')
    await broker.client.admin.deleteRecords(topic, new Map([[0, 3n]]))
    const resumed = await proxy.consumer(topic, defaults)
    await resumed.call('POST /subscription', { topics: [topic] })
    expect(valuesOf(await resumed.read(1))).toEqual(['kept'])
  })

  it('reports the status of each v2 record, and returns headers and timestamps', async () => {
    const record = {
      key: 'AP8=',
      value: null,
      partition: 0,
      timestamp: Date.now(),
      headers: [
        { name: 'a', value: 'AQ==' },
        { name: 'a', value: null },
      ],
    }
    const records = [{ value: 'A'.repeat(200_000), partition: 0 }, { partition: 9 }, record]
    expect((await proxy.call(`POST /topics/${topic}`, { records })).body.offsets).toMatchObject([
      { offset: null, error_code: 50002 },
      { offset: null, error_code: 40402 },
      { offset: 0, error_code: null },
    ])
    expect(await (await assigned({ format: 'binary' })).read(1)).toEqual([
      { ...record, topic, offset: 0 },
    ])
  })

  it('refuses to delete a protected topic', async ({ skip }) => {
    skip(!(await isNaru(broker.client)))
    await broker.client.admin.alterTopicConfigs(topic, { 'naru.protected': 'true' })
    expect(await v3.errorCode(`DELETE /topics/${topic}`)).toBe(40002)
  })

  it("uses Confluent's error codes, and writes nothing for an invalid request", async () => {
    const consumer = await assigned({ name: 'a' })
    const post = `POST /topics/${topic}`
    expect(await proxy.errorCode('GET /topics/rest-missing')).toBe(40401)
    expect(await v3.errorCode('GET /topics/rest-missing')).toBe(40403)
    expect(await v3.errorCode('POST /topics', { topic_name: topic })).toBe(40002)
    expect(await proxy.errorCode('GET /v3/clusters/other/topics')).toBe(404)
    expect((await produce(2, 1)).body.error_code).toBe(40402)
    expect(await proxy.errorCode(post, { records: [{ key: 1 }] }, embedded('avro'))).toBe(42201)
    expect(await proxy.errorCode(post, { records: [{ value: 1 }] }, embedded('avro'))).toBe(42202)
    expect(await proxy.errorCode(post, { records: [{ partition: 0 }, { value: '?' }] })).toBe(42203)
    expect(await proxy.errorCode(post, { records: [{ vaule: '' }] })).toBe(422)
    expect(await proxy.errorCode(`POST /consumers/${topic}`, { name: 'a' })).toBe(40902)
    expect(await proxy.errorCode(`POST /consumers/${topic}`, { format: 'xml' })).toBe(42204)
    expect(await consumer.errorCode('POST /subscription', { topics: [topic] })).toBe(40903)
    expect(
      await consumer.errorCode('GET /records', undefined, {
        accept: embedded('avro')['content-type'],
      }),
    ).toBe(40601)
    expect((await consumer.call('DELETE')).status).toBe(204)
    expect(await consumer.errorCode('GET /records')).toBe(40403)
    expect((await proxy.call(`GET /topics/${topic}/partitions/0/offsets`)).body).toEqual({
      beginning_offset: 0,
      end_offset: 0,
    })
  })

  it('acknowledges streamed records while the request is open, until shutdown', async () => {
    await using other = await startProxy(broker.bootstrap)
    const upload = request(`${(await other.v3()).url}/topics/${topic}/records`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
    })
    upload.write('{"partition_id":0}{"partit')
    const [response] = await once(upload, 'response')
    expect(String(await once(response, 'data'))).toContain('"offset":0')
    upload.write('ion_id":0}')
    expect(String(await once(response, 'data'))).toContain('"offset":1')
    await Promise.all([once(response, 'end'), other[Symbol.asyncDispose]()])
  })

  it('keeps a stream in order around invalid records', async () => {
    const valid = '{"partition_id":0}'.repeat(1000)
    const { lines } = await v3.call(
      `POST /topics/${topic}/records`,
      `${valid}{x}{"partition_id":7}${valid}{`,
    )
    expect(lines.splice(1000, 2)).toMatchObject([{ error_code: 400 }, { error_code: 40403 }])
    expect(lines.pop().error_code).toBe(400)
    expect(lines.map(({ offset }) => offset)).toEqual([...Array(2000).keys()])
  })

  it('separates the successes and failures of a batch', async () => {
    const entries = ['BINARY', 'STRING'].map((type) => ({ id: type, value: { type, data: '?' } }))
    expect(await v3.call(`POST /topics/${topic}/records:batch`, { entries })).toMatchObject({
      status: 207,
      body: {
        successes: [{ id: 'STRING', offset: 0 }],
        failures: [{ id: 'BINARY', error_code: 400 }],
      },
    })
  })

  it('accepts an idempotency key only on Naru', async ({ task }) => {
    const code = await proxy.errorCode(
      `POST /topics/${topic}`,
      { records: [{}] },
      { 'idempotency-key': 'k' },
    )
    expect(code).toBe(task.suite?.name.includes('Naru') ? undefined : 40050)
  })

  it('auto-commits only records that the client has moved past', async () => {
    await produce(0, 'a', 'b', 'c')
    {
      await using other = await startProxy(broker.bootstrap)
      const consumer = await assigned({}, other)
      expect(valuesOf(await consumer.read(2, 'max_bytes=1'))).toEqual(['a', 'b'])
    }
    const successor = await assigned()
    expect(valuesOf(await successor.read(1, 'max_bytes=1'))).toEqual(['b'])
    await successor.call('DELETE')
    expect(await committed()).toBe(2n)
  })

  it('repeats the records of a response whose connection was reset, once', async () => {
    await produce(0, 'a', 'b', 'c')
    const consumer = await assigned()
    const { hostname, host, port, pathname } = new URL(consumer.url)
    const loseResponse = async () => {
      const socket = connect(Number(port), hostname)
      socket.write(
        `GET ${pathname}/records?max_bytes=1&timeout=20000 HTTP/1.1\r\nHost: ${host}\r\n\r\n`,
      )
      let text = ''
      for await (const [chunk] of on(socket, 'data')) {
        text += chunk
        if (text.endsWith('\r\n0\r\n\r\n')) break
      }
      await once(socket.resetAndDestroy(), 'close')
      // The proxy learns of the reset before it responds to a later request.
      await consumer.call('GET /assignments')
      return /"value":"(.)"/.exec(text)?.[1]
    }
    expect(await loseResponse()).toBe('a')
    await consumer.call('POST /offsets')
    expect(await committed()).toBe(0n)
    expect(valuesOf(await consumer.read(1, 'max_bytes=1'))).toEqual(['a'])
    const next = [await loseResponse(), await loseResponse(), await loseResponse()]
    expect(next).toEqual(['b', 'b', 'c'])
    await consumer.call('DELETE')
    expect(await committed()).toBe(2n)
  })

  it('commits exact offsets, and returns them for a GET with a body', async () => {
    const consumer = await assigned({ 'auto.commit.enable': 'false' })
    await consumer.call(
      'POST /offsets',
      `{"offsets":[{"topic":"${topic}","partition":0,"offset":9007199254740994}]}`,
    )
    expect((await consumer.call('GET /offsets')).text).toContain(':9007199254740995,')
    const entry = { topic, partition: 1, offset: 4, metadata: 'note' }
    await consumer.call('POST /offsets', { offsets: [entry] })
    const body = JSON.stringify({ partitions: [{ topic, partition: 1 }] })
    const headers = {
      'content-type': 'application/vnd.kafka.v2+json',
      'content-length': body.length,
    }
    const [response] = await once(
      request(`${consumer.url}/offsets`, { headers }).end(body),
      'response',
    )
    expect(await json(response)).toEqual({ offsets: [{ ...entry, offset: 5 }] })
  })

  it('stops at an unreadable record until the client seeks', async () => {
    const partitions = [{ topic, partition: 0 }]
    await broker.client.producer().sendBatch(
      partitions[0]!,
      ['[\n1]', '{', '3'].map((value) => ({ value })),
    )
    const consumer = await assigned()
    expect(valuesOf(await consumer.read(1))).toEqual([[1]])
    for (const _ of [1, 2]) await expect(consumer.read(1)).rejects.toThrow(/42207.*at offset 1/)
    await consumer.call('POST /positions', { offsets: [{ topic, partition: 0, offset: 2 }] })
    expect(valuesOf(await consumer.read(1))).toEqual([3])
    await consumer.call('POST /positions/beginning', { partitions })
    expect(valuesOf(await consumer.read(1))).toEqual([[1]])
    const { text } = await proxy.events(topic, 'format=json&from=earliest')
    expect(text).toMatch(/"value":\[1\].*event: failure\ndata: \{"error_code":42207/s)
  })

  it('hides aborted records and commits past them', async () => {
    await using producer = broker.client.producer({ transactionalId: topic })
    const aborted = await producer.beginTransaction()
    await aborted.send({ topic, partition: 0, value: '1' })
    await aborted.abort()
    await producer.transaction((transaction) =>
      transaction.send({ topic, partition: 0, value: '2' }),
    )
    const consumer = await assigned()
    expect(valuesOf(await consumer.read(1))).toEqual([2])
    await consumer.call('DELETE')
    expect(await committed()).toBe(4n)
  })

  it('reports the depth of a share group as its lag', async () => {
    const group = `${topic}-workers`
    await broker.client.admin.queues.seek(group, { to: 'latest', topics: [{ topic }] })
    await produce(0, 'a')
    const summary = async () => (await v3.call(`GET /consumer-groups/${group}/lag-summary`)).body
    await expect.poll(summary, { timeout: 60_000 }).toMatchObject({ total_lag: 1 })
  })

  it('shares partitions in a group, and links its members and lag in v3', async () => {
    const members = [await proxy.consumer(topic), await proxy.consumer(topic)] as const
    await Promise.all([
      members[0].call('POST /subscription', { topics: [topic] }),
      members[1].call('POST /subscription', { topic_pattern: `((.*)*)*!|${topic}` }),
    ])
    await eventually('one partition each', async () => {
      const responses = await Promise.all(members.map((member) => member.call('GET /assignments')))
      return responses.every(({ body }) => body.partitions.length === 1) || undefined
    })
    await Promise.all([produce(0, 'a'), produce(1, 'b')])
    const records = [...(await members[0].read(1)), ...(await members[1].read(1))]
    expect(valuesOf(records).sort()).toEqual(['a', 'b'])
    expect((await members[0].call('POST /offsets')).status).toBe(200)
    const offsets = [{ topic, partition: records[1]!.partition, offset: 0 }]
    expect(await members[0].errorCode('POST /offsets', { offsets })).toBe(40903)
    expect((await v3.call(`GET /consumer-groups/${topic}/lag-summary`)).body).toMatchObject({
      total_lag: 1,
      max_lag_partition_id: records[1]!.partition,
    })
    const urls = new Set([`${v3.url}/consumer-groups/${topic}`])
    for (const url of urls) {
      const { status, text } = await new RestClient(url).call('GET')
      expect(status, url).toBe(url.endsWith('/reassignment') ? 404 : 200)
      for (const link of text.match(/http:[^"]+/g) ?? []) if (link.includes(topic)) urls.add(link)
    }
    expect(urls.size).toBeGreaterThan(15)
  })

  it('alters and resets topic configs', async () => {
    const path = `/topics/${topic}/configs`
    const config = expect.poll(async () => (await v3.call(`GET ${path}/retention.ms`)).body, {
      timeout: 30_000,
    })
    await v3.call(`POST ${path}:alter`, { data: [{ name: 'retention.ms', value: '5000' }] })
    await config.toMatchObject({
      kind: 'KafkaTopicConfig',
      value: '5000',
      source: 'DYNAMIC_TOPIC_CONFIG',
    })
    expect(await v3.errorCode(`PUT ${path}/retention.ms`, { value: 'soon' })).toBe(40002)
    await v3.call(`DELETE ${path}/retention.ms`)
    await config.toMatchObject({ is_default: true })
  })

  it('resumes an event stream on another instance without gaps or duplicates', async () => {
    await using other = await startProxy(broker.bootstrap)
    await produce(0, 'before the stream')
    let { id } = await proxy.events(topic, 'limit=0')
    await Promise.all([produce(0, 1, 2, 3), produce(1, 4, 5, 6)])
    const values = []
    for (const instance of [other, proxy, other]) {
      const part = await instance.events(topic, 'format=json&limit=2', id)
      values.push(...valuesOf(part.records))
      id = part.id
    }
    expect(values.sort()).toEqual([1, 2, 3, 4, 5, 6])
  })

  it('follows new partitions in an event stream', async () => {
    const { records } = await proxy.events(topic, 'format=json&limit=1', '', async () => {
      await v3.call(`PATCH /topics/${topic}`, { partitions_count: 3 })
      await eventually('the new partition', async () => (await produce(2, 'new')).body.offsets)
    })
    expect(records).toMatchObject([{ partition: 2, value: 'new' }])
  })

  it('rejects an event id that is deleted, foreign or malformed', async () => {
    const { id } = await proxy.events(topic, 'limit=0')
    await produce(0, 1)
    await broker.client.admin.deleteRecords(topic, new Map([[0, 1n]]))
    const results = await Promise.all(
      [id, 'other:1:0.0', '7'].map((last) => proxy.events(topic, 'limit=0', last)),
    )
    expect(results.map(({ status }) => status)).toEqual([416, 416, 400])
  })
})
