import {
  type ConfigKeys,
  type ConfigOf,
  type ConfigProblem,
  ConnectError,
  defineSource,
  sleep,
} from '@naru/connect-api'
import { parseJson, type Value } from '@naru/data'
import { Endpoint, endpointKeys, expandUrl, validateEndpoint } from './endpoint.ts'
import { type Cursor, readPage, textAt } from './paging.ts'

const pointer = (documentation: string) =>
  ({
    type: 'string',
    default: '',
    format: { pattern: /^(\/.*)?$/, description: 'a JSON pointer such as /items' },
    documentation,
  }) as const

const keys = {
  ...endpointKeys,
  topic: {
    type: 'string',
    aliases: ['topic.name.pattern'],
    documentation: 'The topic that receives one record per item.',
  },
  'http.offset.mode': {
    type: 'string',
    default: 'simple_incrementing',
    oneOf: ['simple_incrementing', 'chaining', 'cursor_pagination', 'none'],
    isCaseInsensitive: true,
    documentation: 'How the offset in the URL advances.',
  },
  'http.initial.offset': {
    type: 'string',
    default: '0',
    documentation: 'The first value of the offset in the URL.',
  },
  'http.response.data.json.pointer': pointer(
    'The array of items, such as `/data`. Default: the whole response.',
  ),
  'http.offset.json.pointer': pointer('For `chaining`: the offset within an item.'),
  'http.next.page.json.pointer': pointer('For `cursor_pagination`: the cursor of the next page.'),
  'http.key.json.pointer': pointer('The key within an item. Default: a null key.'),
  'request.interval.ms': {
    type: 'int',
    default: '60s',
    min: 1,
    documentation: 'The wait after an empty or last page.',
  },
  'max.response.bytes': {
    type: 'int',
    default: '16MiB',
    min: 1,
    documentation: 'A larger response fails the task.',
  },
} as const satisfies ConfigKeys

const keySchema = { type: 'string', optional: true } as const

export const httpSource = defineSource({
  name: 'HttpSource',
  aliases: ['io.confluent.connect.http.HttpSourceConnector'],
  maxTasks: 1,
  keys,
  validate: (config) => [...validateEndpoint(config), ...validatePaging(config)],
  supportsExactlyOnce: (config) => config['http.offset.mode'] !== 'none',

  async *read(context) {
    const { config, clock, signal } = context
    const { topic, 'http.key.json.pointer': keyPointer } = config
    const endpoint = new Endpoint(context)
    const paging = {
      mode: config['http.offset.mode'],
      dataPointer: config['http.response.data.json.pointer'],
      offsetPointer: config['http.offset.json.pointer'],
      nextPagePointer: config['http.next.page.json.pointer'],
    }
    // The source partition names the topic rather than the URL, which may hold a secret.
    const partition = { topic }
    const stored = await context.offset(partition)
    let cursor: Cursor = {
      offset: String(stored?.['offset'] ?? config['http.initial.offset']),
      skip: Number(stored?.['skip'] ?? 0),
    }
    while (!signal.aborted) {
      const url = expandUrl(config.url, { offset: () => cursor.offset })
      const body = await endpoint.send({
        method: 'GET',
        url,
        maxResponseBytes: config['max.response.bytes'],
      })
      const { items, next } =
        body.length === 0 ? { items: [], next: cursor } : readPage(parse(body), cursor, paging)
      const hasAdvanced = next.offset !== cursor.offset
      cursor = next
      if (items.length > 0 || hasAdvanced) {
        const records = items.map((value) => ({
          topic,
          key: { schema: keySchema, value: (keyPointer && textAt(value, keyPointer)) || null },
          value: { schema: null, value },
        }))
        yield { records, offsets: [{ partition, offset: cursor }] }
      }
      // Some APIs return a new cursor with every empty page.
      if (!hasAdvanced || items.length === 0)
        await sleep(clock, config['request.interval.ms'], signal)
    }
  },
})

function validatePaging(config: ConfigOf<typeof keys>): ConfigProblem[] {
  const mode = config['http.offset.mode']
  const needs = (key: string, what: string) => [
    { key, message: `http.offset.mode=${mode} requires ${what}` },
  ]
  if (mode === 'none') return []
  if (!/\$\{offset\}/.test(config.url)) return needs('url', `the placeholder \${offset} in url`)
  if (mode === 'simple_incrementing') {
    const key = 'http.initial.offset'
    return /^\d+$/.test(config[key]) ? [] : needs(key, `an integer in ${key}`)
  }
  const key = mode === 'chaining' ? 'http.offset.json.pointer' : 'http.next.page.json.pointer'
  return config[key] === '' ? needs(key, key) : []
}

function parse(body: Buffer): Value {
  try {
    return parseJson(body.toString())
  } catch (cause) {
    throw new ConnectError('The response is not JSON', { cause, hint: 'Check url and headers' })
  }
}
