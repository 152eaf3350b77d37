/** Fuzzes an HTTP service from its own OpenAPI document. */
import { SeededRandom } from '@naru/fakes'

interface Schema {
  readonly type?: string | readonly string[]
  readonly enum?: readonly unknown[]
  readonly const?: unknown
  readonly examples?: readonly unknown[]
  readonly anyOf?: readonly Schema[]
  readonly items?: Schema
  readonly properties?: Readonly<Record<string, Schema>>
  readonly required?: readonly string[]
}

interface Operation {
  readonly parameters?: readonly { name: string; in: string; required?: boolean; schema: Schema }[]
  readonly requestBody?: { readonly content: Readonly<Record<string, { schema: Schema }>> }
}

export interface FuzzOptions {
  readonly url: string
  readonly seed: number
  readonly requests: number
  /**
   * Plausible values by parameter or property name, which let requests reach real state. Under the
   * name of an operation, such as `PUT /config/{subject}`, they are whole bodies.
   */
  readonly values: Readonly<Record<string, readonly unknown[]>>
  /** The relative frequency of an operation, as an integer. Default: 1. */
  readonly weight?: (operation: string) => number
  /** Called before every 50th request, to restore state that the fuzzer may have destroyed. */
  readonly restore?: () => Promise<void>
}

export interface FuzzReport {
  /** Requests that got a 5xx, or an error in another format than `{ error_code, message }`. */
  readonly failures: string[]
  /** Operations that never succeeded, and so were not tested beyond their validation. */
  readonly unreached: string[]
}

const hostileValues: readonly unknown[] = [
  [null, true, [], {}, [null], [[]], { toString: 1 }, JSON.parse('{"__proto__":{"a":1}}')],
  [0, -1, -2, 0.5, 2 ** 31 - 1, 2 ** 31, 2 ** 53, -(2 ** 63), 1e308],
  ['', ' ', '\0', '\n', '%', 'a/b', '*', '😀', '\ud800', '__proto__', 'constructor', 'NaN'],
  ['9223372036854775808', 'x'.repeat(300), '['.repeat(1000)],
].flat()
const hostileBodies = ['', '{', 'null', '\0', `{"a":${'['.repeat(9000)}${']'.repeat(9000)}}`]

export async function fuzzOpenApi(options: FuzzOptions): Promise<FuzzReport> {
  const { url, seed, weight = () => 1 } = options
  const document = await (await fetch(`${url}/openapi.json`)).json()
  const { paths } = document as { paths: Record<string, Record<string, Operation>> }
  const operations = Object.entries(paths).flatMap(([path, methods]) =>
    Object.entries(methods).flatMap(([method, operation]) => {
      const name = `${method.toUpperCase()} ${path}`
      return Array.from({ length: weight(name) }, () => ({ name, operation }))
    }),
  )
  const random = new SeededRandom(seed)
  const unreached = new Set(operations.map(({ name }) => name))
  const failures: string[] = []
  for (let index = 0; index < options.requests; index++) {
    if (index % 50 === 0) await options.restore?.()
    const { name, operation } = random.pick(operations)
    const { path, ...init } = new RequestGenerator(random, options.values).request(name, operation)
    const response = await fetch(url + path, init)
    const isEndless = response.headers.get('content-type')?.startsWith('text/event-stream')
    const text = (await (isEndless ? response.body?.cancel() : response.text())) ?? ''
    if (response.ok) unreached.delete(name)
    else if (response.status >= 500 || !/^\{"error_code":\d+,"message":"/.test(text)) {
      const request = `${init.method} ${path} ${init.body}`.slice(0, 500)
      failures.push(`seed ${seed}, request ${index}: ${request} -> ${response.status} ${text}`)
    }
  }
  return { failures, unreached: [...unreached] }
}

/** Generates one request. Most values are plausible, so that the hostile ones pass validation. */
class RequestGenerator {
  readonly #random: SeededRandom
  readonly #values: FuzzOptions['values']
  readonly #hostileRate: number

  constructor(random: SeededRandom, values: FuzzOptions['values']) {
    this.#random = random
    this.#values = values
    this.#hostileRate = random.pick([0, 0, 0.1, 0.3])
  }

  request(operationName: string, { parameters = [], requestBody }: Operation) {
    let [method, path] = operationName.split(' ') as [string, string]
    const query = new URLSearchParams()
    const headers: Record<string, string> = {}
    for (const { name, in: place, required, schema } of parameters) {
      if (!required && this.#random.chance(0.7)) continue
      const value = this.#mutate(this.#generate(name, schema))
      const text = typeof value === 'string' ? value.toWellFormed() : JSON.stringify(value)
      if (place === 'path') path = path.replace(`{${name}}`, encodeURIComponent(text))
      else if (place === 'header') headers[name] = text.replace(/[^ -~]/g, '?')
      else query.append(name, text)
      if (place === 'query' && this.#isHostile(0.2)) query.append(name, text)
    }
    let body: string | null = null
    if (requestBody !== undefined) {
      const [type, { schema }] = this.#random.pick(Object.entries(requestBody.content))
      headers['content-type'] = this.#isHostile(0.2) ? 'text/xml' : type
      body = JSON.stringify(this.#mutate(this.#generate(operationName, schema)))
      if (this.#isHostile(0.3)) body = this.#random.pick(hostileBodies)
    }
    return { method, path: `${path}?${query}`, headers, body }
  }

  #generate(name: string, schema: Schema = {}): unknown {
    const random = this.#random
    const choices = this.#values[name] ?? schema.enum ?? schema.examples
    if (choices !== undefined && !this.#isHostile()) return random.pick(choices)
    if (schema.const !== undefined) return schema.const
    if (schema.anyOf !== undefined) return this.#generate(name, random.pick(schema.anyOf))
    switch (random.pick([schema.type].flat())) {
      case 'object':
        return Object.fromEntries(
          Object.entries(schema.properties ?? {})
            .filter(([key]) => schema.required?.includes(key) || random.chance(0.5))
            .map(([key, property]) => [key, this.#generate(key, property)]),
        )
      case 'array':
        return Array.from({ length: random.pick([0, 1, 1, 3]) }, () =>
          this.#generate('', schema.items),
        )
      case 'integer':
      case 'number':
        return random.pick([0, 1, 1, 2, 3])
      case 'boolean':
        return random.chance(0.5)
      case 'string':
        return random.pick(['a', 'b'])
      case 'null':
        return null
      default:
        return random.pick(hostileValues)
    }
  }

  #mutate(value: unknown): unknown {
    const random = this.#random
    if (this.#isHostile(0.5)) return random.pick(hostileValues)
    if (typeof value === 'string' && this.#isHostile(2)) {
      // Replacing one token often leaves an embedded document, such as a schema, well-formed.
      const tokens = value.split(/("[^"]*"|\w+)/)
      const token = random.pick([JSON.stringify(random.pick(hostileValues)), random.pick(tokens)])
      return tokens.with(random.pick([...tokens.keys()]), token).join('')
    }
    if (Array.isArray(value)) return value.map((item) => this.#mutate(item))
    if (typeof value !== 'object' || value === null) return value
    const entries = Object.entries(value).filter(() => !this.#isHostile(0.2))
    return Object.fromEntries(entries.map(([key, item]) => [key, this.#mutate(item)]))
  }

  #isHostile(factor = 1): boolean {
    return this.#random.chance(this.#hostileRate * factor)
  }
}
