import { isUtf8 } from 'node:buffer'
import {
  type ConfigKeys,
  type ConfigOf,
  DataError,
  defineSink,
  type SinkRecord,
  type SinkTaskContext,
} from '@naru/connect-api'
import { jsonWriter, type SchemaAndValue } from '@naru/data'
import { Endpoint, expandUrl, type Request } from './endpoint.ts'
import { endpointKeys, validateEndpoint } from './keys.ts'

const keys = {
  ...endpointKeys,
  'request.method': {
    type: 'string',
    default: 'post',
    oneOf: ['post', 'put', 'patch'],
    isCaseInsensitive: true,
    documentation: 'The method of the requests.',
  },
  'request.body.format': {
    type: 'string',
    default: 'string',
    oneOf: ['string', 'json'],
    isCaseInsensitive: true,
    documentation:
      '`string` sends strings and bytes as they are, and all else as JSON. `json` always sends JSON.',
  },
  'batch.max.size': {
    type: 'int',
    default: '1',
    min: 1,
    documentation: 'Consecutive records with the same URL per request.',
  },
  'batch.json.as.array': {
    type: 'boolean',
    default: 'true',
    documentation: 'Whether a request in the `json` format is an array.',
  },
  'batch.prefix': {
    type: 'string',
    default: '',
    documentation: 'Precedes the records of a request that is not a JSON array.',
  },
  'batch.separator': {
    type: 'string',
    default: ',',
    documentation:
      'Separates the records of a request that is not a JSON array. `\\n` is a newline.',
  },
  'batch.suffix': {
    type: 'string',
    default: '',
    documentation: 'Follows the records of a request that is not a JSON array.',
  },
  'behavior.on.null.values': {
    type: 'string',
    default: 'fail',
    oneOf: ['ignore', 'log', 'delete', 'fail'],
    isCaseInsensitive: true,
    documentation:
      'What to do with a tombstone. `delete` sends DELETE to the URL of the key; `fail` treats it as invalid.',
  },
  'behavior.on.error': {
    type: 'string',
    default: 'fail',
    oneOf: ['fail', 'log', 'ignore'],
    isCaseInsensitive: true,
    documentation: 'Unless `fail`, skips invalid records despite `errors.tolerance`.',
  },
} as const satisfies ConfigKeys

type Config = ConfigOf<typeof keys>

/** A record that is ready to send. Its content is null if it is a deletion. */
interface Item {
  readonly record: SinkRecord
  readonly url: string
  readonly content: Buffer | null
}

const jsonOptions = { decimalFormat: 'numeric', replaceNullWithDefault: false } as const

export const httpSink = defineSink({
  name: 'HttpSink',
  aliases: ['io.confluent.connect.http.HttpSinkConnector'],
  keys,
  reportsResults: true,
  validate(config) {
    const key = 'behavior.on.null.values'
    const deletesAll = config[key] === 'delete' && !/\$\{key\}/.test(config.url)
    const problems = deletesAll
      ? [{ key, message: `${key}=delete requires the placeholder \${key} in url` }]
      : []
    return [...validateEndpoint(config), ...problems]
  },

  async start(context) {
    const endpoint = await Endpoint.open(context)
    return {
      async put(records) {
        for (const batch of batchesOf(await itemsOf(records, context), context.config)) {
          await deliver(batch, endpoint, context)
        }
      },
    }
  },
})

async function itemsOf(
  records: readonly SinkRecord[],
  context: SinkTaskContext<typeof keys>,
): Promise<Item[]> {
  const { config } = context
  const onNull = config['behavior.on.null.values']
  const items: Item[] = []
  for (const record of records) {
    const isTombstone = record.value.value === null
    if (isTombstone && (onNull === 'ignore' || onNull === 'log')) {
      context.reportDropped(record, 'null value')
      continue
    }
    try {
      if (isTombstone && onNull === 'fail') {
        const hint = 'Set behavior.on.null.values to delete or ignore.'
        throw new DataError('The record is a tombstone', { hint })
      }
      const url = expandUrl(config.url, { topic: () => record.topic, key: () => keyOf(record) })
      items.push({
        record,
        url,
        content: isTombstone ? null : encode(record.value, config['request.body.format']),
      })
    } catch (error) {
      await reject(
        record,
        error instanceof DataError ? error : new DataError(String(error)),
        context,
      )
    }
  }
  return items
}

/** Always reports, so that the record reaches the dead-letter and error topics. */
async function reject(
  record: SinkRecord,
  error: DataError,
  context: SinkTaskContext<typeof keys>,
): Promise<void> {
  await context.reportError(record, error).catch((failure) => {
    if (context.config['behavior.on.error'] === 'fail' || !(failure instanceof DataError))
      throw failure
    context.reportDropped(record, 'invalid record')
  })
}

/** Groups consecutive records with the same URL, which keeps their order. */
function batchesOf(items: readonly Item[], config: Config): Item[][] {
  const batches: Item[][] = []
  for (const item of items) {
    const last = batches.at(-1) ?? []
    const fits = last[0]?.url === item.url && last.length < config['batch.max.size']
    if (fits && item.content !== null && last[0]?.content !== null) last.push(item)
    else batches.push([item])
  }
  return batches
}

/** A rejected batch is sent again record by record, to find the ones at fault. */
async function deliver(
  batch: readonly Item[],
  endpoint: Endpoint,
  context: SinkTaskContext<typeof keys>,
): Promise<void> {
  const [first] = batch as [Item]
  try {
    const response = (await endpoint.send(requestOf(batch, context.config))).toString()
    await Promise.all(batch.map(({ record }) => context.reportResult?.(record, response)))
  } catch (error) {
    if (!(error instanceof DataError)) throw error
    if (batch.length === 1) return reject(first.record, error, context)
    for (const item of batch) await deliver([item], endpoint, context)
  }
}

function requestOf(batch: readonly Item[], config: Config): Request {
  const [{ url, content: first, record }] = batch as [Item]
  // A deletion is repeated after a crash, when its target is already gone.
  if (first === null) return { method: 'DELETE', url, acceptedStatuses: [404, 410] }
  const isJson = config['request.body.format'] === 'json'
  const [prefix, separator, suffix] = (
    isJson && config['batch.json.as.array']
      ? ['[', ',', ']']
      : [config['batch.prefix'], config['batch.separator'], config['batch.suffix']]
  ).map((text) => Buffer.from(text.replaceAll('\\n', '\n'))) as [Buffer, Buffer, Buffer]
  const parts = batch.flatMap(({ content }, index) => [
    index === 0 ? prefix : separator,
    content as Buffer,
  ])
  const type =
    isJson || !isVerbatim(record.value.value) ? 'application/json' : 'text/plain; charset=utf-8'
  return {
    method: config['request.method'].toUpperCase(),
    url,
    body: { content: Buffer.concat([...parts, suffix]), type },
  }
}

function keyOf({ key }: SinkRecord): string {
  const bytes = key.value === null ? Buffer.alloc(0) : encode(key, 'string')
  if (bytes.length === 0) throw new DataError('The URL needs a key, but the record has none')
  // Replacement characters would give different keys the same URL.
  if (!isUtf8(bytes)) throw new DataError('The key in a URL must be UTF-8')
  return bytes.toString()
}

function encode({ schema, value }: SchemaAndValue, format: Config['request.body.format']): Buffer {
  return Buffer.from(
    format === 'string' && isVerbatim(value) ? value : jsonWriter(schema, jsonOptions)(value),
  )
}

function isVerbatim(value: unknown): value is string | Buffer {
  return typeof value === 'string' || Buffer.isBuffer(value)
}
