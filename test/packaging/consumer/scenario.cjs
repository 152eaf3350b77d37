// A user's program for any runtime, module format and bundler. It returns what it has observed.
const { BOOTSTRAP: bootstrap, REGISTRY: urls, SECURE: secure } = process.env
const prefix = require('node:crypto').randomUUID()
const text = 'tea '.repeat(50)
const id = 2n ** 53n + 1n

async function useAlias({ Kafka, CompressionTypes, logLevel }) {
  const kafka = new Kafka({ brokers: [bootstrap], logLevel: logLevel.NOTHING })
  const topic = `${prefix}-alias`
  const [admin, producer] = [kafka.admin(), kafka.producer()]
  const consumer = kafka.consumer({ groupId: topic, maxWaitTimeInMs: 50 })
  await Promise.all([admin, producer, consumer].map((client) => client.connect()))
  await admin.createTopics({ topics: [{ topic, numPartitions: 1 }] })
  const send = (key) => {
    const messages = [{ key, value: text, headers: { tags: ['a', 'b'] } }]
    return producer.send({ topic, messages, compression: CompressionTypes[key] })
  }
  for (const key of ['None', 'GZIP', 'Snappy', 'LZ4']) await send(key)
  const messages = []
  await consumer.subscribe({ topics: [new RegExp(`^${topic}$`)], fromBeginning: true })
  await new Promise((resolve, reject) => {
    consumer.on(consumer.events.CRASH, ({ payload }) => reject(payload.error))
    const eachMessage = async ({ message }) => messages.push(message) === 4 && resolve()
    consumer.run({ eachMessage }).catch(reject)
  })
  await consumer.disconnect()
  const [{ partitions }] = await admin.fetchOffsets({ groupId: topic, topics: [topic] })
  const zstd = await send('ZSTD').then(
    () => 'written',
    ({ name, message }) => `${name}: ${message}`,
  )
  await Promise.all([admin.disconnect(), producer.disconnect()])
  const codecs = messages.filter(({ value }) => String(value) === text).map(({ key }) => `${key}`)
  return { codecs, tags: messages[0].headers.tags.map(String), partitions, zstd }
}

async function useClient({ connect, defineTopic, NaruError }, client) {
  const topic = `${prefix}-client`
  await client.admin.createTopic(topic, { partitions: 2 })
  const anything = { '~standard': { version: 1, vendor: 'test', validate: (value) => ({ value }) } }
  const { valueSerde: json } = defineTopic(topic, { value: anything })
  const producer = client.producer({ transactionalId: topic, valueSerializer: json })
  await producer.transaction((transaction) => {
    transaction.send({ topic, partition: 0, value: { id: 1 } })
    transaction.send({ topic, partition: 1, value: { id } })
  })
  const jobs = []
  const queue = client.queue(topic)
  await new Promise((resolve, reject) => {
    const handle = async ({ value }) => void (jobs.push(String(value)) === 2 && resolve())
    queue.process(topic, handle, { autoOffsetReset: 'earliest' }).catch(reject)
  })
  await queue[Symbol.asyncDispose]()
  const ids = []
  const options = { from: 'earliest', untilEnd: true, valueDeserializer: json }
  for await (const { value } of client.consume(topic, options)) ids.push(String(value.id))
  const zstd = []
  for await (const { value } of client.consume('zstd', { from: 'earliest', untilEnd: true })) {
    zstd.push(String(value) === text)
  }
  const failure = await connect('127.0.0.1:1', { retryTimeoutMs: 0 }).catch((error) => error)
  const isOwnError = failure instanceof NaruError && failure instanceof Error
  const grpc = await client.admin.partitions
    .explain({ topic, partition: 0 })
    .catch(({ message }) => message)
  return { jobs: jobs.sort(), ids: ids.sort(), zstd, isOwnError, failure: failure.message, grpc }
}

async function logIn({ connect, securityOptions }) {
  const properties = JSON.parse(secure)
  const client = await connect(properties.bootstrap, securityOptions(properties))
  await client.admin.createTopic(prefix).finally(() => client.close())
  return properties['security.protocol']
}

const schemas = {
  AVRO: `{"type":"record","name":"Order",
    "fields":[{"name":"item","type":"string"},{"name":"id","type":"long"}]}`,
  JSON: '{"type":"object","properties":{"item":{"type":"string","pattern":"^t"}}}',
  PROTOBUF: `syntax = "proto3"; import "confluent/meta.proto";
    message Order { string item = 1 [(confluent.field_meta) = { tags: ["A"] }]; int64 id = 2; }`,
}

async function useSerdes({ SchemaRegistryClient, schemaSerde, Temporal }, client) {
  const registry = new SchemaRegistryClient({ urls })
  const values = []
  for (const [schemaType, schema] of Object.entries(schemas)) {
    const topic = `${prefix}-${schemaType}`
    const serde = schemaSerde(registry, { schema: { schemaType, schema } })
    await client.admin.createTopic(topic, { partitions: 1 })
    await client.producer({ valueSerializer: serde }).send({ topic, value: { item: 'tea', id } })
    const options = { from: 'earliest', untilEnd: true, valueDeserializer: serde }
    for await (const { value } of client.consume(topic, options)) {
      values.push({ ...value, id: String(value.id) })
    }
  }
  return { values, epoch: String(Temporal.Instant.fromEpochMilliseconds(0)) }
}

module.exports = async (kafkajs, naru, serdes) => {
  const client = await naru.connect(bootstrap)
  const results = await Promise.all([
    useAlias(kafkajs),
    useClient(naru, client),
    useSerdes(serdes, client),
    logIn(naru),
  ]).finally(() => client.close())
  return { alias: results[0], client: results[1], serdes: results[2], login: results[3] }
}
