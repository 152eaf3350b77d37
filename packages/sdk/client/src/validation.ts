/**
 * Checks of the input that the type system cannot enforce, for JavaScript callers and for objects
 * that are spread into options. An option that is ignored would silently change a call's meaning.
 */
import { inspect } from 'node:util'
import { nearestName } from '@naru/model'
import { NaruError } from './errors.ts'

/** The values that an option accepts. */
export interface Rule {
  /** Completes "NAME must be ...". */
  readonly expectation: string
  readonly isRequired?: boolean
  /** Keeps a rejected value out of the error message. */
  readonly isSecret?: boolean
  accepts(value: unknown): boolean
  /** Throws for the element or field of a rejected value that is at fault, if there is one. */
  checkParts?(name: string, value: unknown): void
}

/** A rule for each option. An option that is added to `T` does not compile until it has one. */
export type Rules<T> = { readonly [Name in keyof T]-?: Rule }

const rule = (expectation: string, accepts: Rule['accepts']): Rule => ({ expectation, accepts })

const isInt32 = rule(
  'a 32-bit integer',
  (value) => typeof value === 'number' && (value | 0) === value,
)

const optional = (inner: Rule): Rule => ({
  ...inner,
  accepts: (value) => value === undefined || inner.accepts(value),
})

/** Other fields are allowed, so that the result of one call can be passed to another. */
function shape(fields: Readonly<Record<string, Rule>>): Rule {
  const entries = Object.entries(fields)
  const required = entries.filter(([, field]) => !field.accepts(undefined)).map(([key]) => key)
  return {
    expectation: required.length === 0 ? 'an object' : `{ ${required.join(', ')} }`,
    accepts: (value) =>
      isObject(value) && entries.every(([key, field]) => field.accepts(Reflect.get(value, key))),
    checkParts(name, value) {
      if (!isObject(value)) return
      for (const [key, field] of entries)
        checkValue(`${name}.${key}`, Reflect.get(value, key), field)
    },
  }
}

function arrayOf(item: Rule): Rule {
  return {
    expectation: `an array, each element ${item.expectation}`,
    // Unlike `every`, `findIndex` visits holes.
    accepts: (value) =>
      Array.isArray(value) && value.findIndex((entry) => !item.accepts(entry)) < 0,
    checkParts(name, value) {
      if (!Array.isArray(value)) return
      for (const [index, entry] of value.entries()) checkValue(`${name}[${index}]`, entry, item)
    },
  }
}

export const is = {
  rule,
  shape,
  arrayOf,
  optional,
  /** For a number whose range the broker checks. */
  int32: isInt32,
  int64: rule(
    'a 64-bit bigint',
    (value) => typeof value === 'bigint' && BigInt.asIntN(64, value) === value,
  ),
  offset: rule(
    'a 64-bit bigint >= 0',
    (value) => typeof value === 'bigint' && BigInt.asUintN(63, value) === value,
  ),
  /** An optional argument whose fields `checkOptions` checks. */
  options: optional(rule('an object', isObject)),
  boolean: rule('a boolean', (value) => typeof value === 'boolean'),
  string: rule('a string', (value) => typeof value === 'string'),
  name: rule('a non-empty string', (value) => typeof value === 'string' && value !== ''),
  function: rule('a function', (value) => typeof value === 'function'),
  object: rule('an object', isObject),
  signal: rule('an AbortSignal', (value) => hasMethods(value, ['addEventListener'])),
  number: (min: number) =>
    rule(`a number >= ${min}`, (value) => typeof value === 'number' && value >= min),
  integer: (min: number) =>
    rule(`an integer >= ${min}`, (value) => Number.isInteger(value) && (value as number) >= min),
  /** A count, or `Infinity` for no limit. */
  limit: rule(
    'an integer >= 1',
    (value) => value === Infinity || (Number.isInteger(value) && (value as number) >= 1),
  ),
  oneOf: (...choices: readonly unknown[]) =>
    rule(choices.join(' or '), (value) => choices.includes(value)),
  withMethods: (...names: readonly string[]) =>
    rule(`an object with ${names.map((name) => `${name}()`).join(', ')}`, (value) =>
      hasMethods(value, names),
    ),
  either: (...rules: readonly Rule[]) =>
    rule(rules.map(({ expectation }) => expectation).join(' or '), (value) =>
      rules.some((entry) => entry.accepts(value)),
    ),
  nullable: (inner: Rule): Rule => ({
    ...inner,
    expectation: `${inner.expectation} or null`,
    accepts: (value) => value === null || inner.accepts(value),
  }),
  required: (inner: Rule): Rule => ({ ...inner, isRequired: true }),
  secret: (inner: Rule): Rule => ({ ...inner, isSecret: true }),
}

/** What to write instead of an option of kafkajs, or of one that belongs to another call. */
const advice: Readonly<Record<string, string>> = {
  allowAutoTopicCreation: 'only a producer creates topics',
  autoCommit: "use commit: 'manual' in the options of the consumer",
  autoOffsetReset: 'pass it to subscribe, batches, process or transform; consume takes from',
  brokers: 'pass the addresses as the first argument of connect',
  configEntries: 'use configs',
  connectionTimeout: 'use requestTimeoutMs',
  createPartitioner: 'use partitioner',
  eachBatch: 'use consumer.batches(topics)',
  eachMessage: 'use consumer.process(topics, handler)',
  fromBeginning: "a new group starts there by default; pass from: 'earliest' to consume",
  idempotent: 'producers are always idempotent',
  logCreator: 'use logger',
  logLevel: 'use logger',
  maxBytes: 'use fetchMaxBytes',
  maxBytesPerPartition: 'use maxPartitionFetchBytes',
  maxWaitTimeInMs: 'use fetchMaxWaitMs',
  messages: 'use sendAll, with a topic in each record',
  minBytes: 'use fetchMinBytes',
  numPartitions: 'use partitions',
  partitionAssigners: 'use strategies',
  partitionsConsumedConcurrently: 'use concurrency in process',
  rackId: 'use rack',
  readUncommitted: 'use isolationLevel',
  rebalanceTimeout: 'use maxPollIntervalMs',
  rejectUnauthorized: 'certificates are always verified; use ca or checkHostname',
  replicaAssignment: 'use assignments',
  replicationFactor: 'use replicas',
  retry: 'use retryTimeoutMs in connect',
}

/**
 * Returns a copy of `options` without the undefined ones, which select their defaults. Throws
 * NARU_INVALID for an unknown name, a wrong value, or a required option that is missing.
 */
export function checkOptions<T extends object>(
  subject: string,
  options: T,
  rules: Rules<NoInfer<T>>,
): T {
  if (!isObject(options)) throw invalidValue(`The options of ${subject}`, 'an object', options)
  const given = options as Readonly<Record<string, unknown>>
  for (const name in given) {
    if (!Object.hasOwn(rules, name) && given[name] !== undefined)
      throw unknownName(`option ${name} of ${subject}`, name, Object.keys(rules))
  }
  const checked: Record<string, unknown> = {}
  for (const [name, expected] of Object.entries(rules as Record<string, Rule>)) {
    if (given[name] === undefined && !expected.isRequired) continue
    checkValue(name, given[name], expected)
    checked[name] = given[name]
  }
  return checked as T
}

/**
 * Checks the `arguments` of a public method against a rule for each parameter, in order. A surplus
 * argument is an error too: the caller may have meant it as an option, such as `{ dryRun: true }`.
 */
export function checkArguments(
  method: string,
  given: ArrayLike<unknown>,
  parameters: Readonly<Record<string, Rule>> = {},
): void {
  const names = Object.keys(parameters)
  if (given.length > names.length) throw surplusArguments(method, given.length, names)
  let index = 0
  for (const name of names) checkValue(name, given[index++], parameters[name] as Rule)
}

/** Only counts the arguments, for a method that is not `async`, or that runs for each record. */
export function rejectSurplus(
  method: string,
  count: number,
  ...parameters: string[]
): Promise<never> | undefined {
  if (count <= parameters.length) return undefined
  return Promise.reject(surplusArguments(method, count, parameters))
}

function surplusArguments(method: string, count: number, parameters: readonly string[]): NaruError {
  const most = `at most ${parameters.length} argument${parameters.length > 1 ? 's' : ''}`
  const expected = parameters.length === 0 ? 'no arguments' : most
  return new NaruError(
    'NARU_INVALID',
    `${method}(${parameters.join(', ')}) takes ${expected}, got ${count}`,
  )
}

export function checkValue(name: string, value: unknown, expected: Rule): void {
  if (expected.accepts(value)) return
  if (!expected.isSecret) expected.checkParts?.(name, value)
  throw invalidValue(name, expected.expectation, expected.isSecret ? typeof value : value)
}

export function unknownName(subject: string, name: string, known: readonly string[]): NaruError {
  const nearest = nearestName(name, known)
  const otherwise = nearest ? `did you mean ${nearest}?` : `expected one of ${known.join(', ')}`
  const remedy = Object.hasOwn(advice, name) ? advice[name] : otherwise
  return new NaruError('NARU_INVALID', `Unknown ${subject}: ${remedy}`)
}

export function invalidValue(name: string, expectation: string, value: unknown): NaruError {
  return new NaruError('NARU_INVALID', `${name} must be ${expectation}, got ${describe(value)}`)
}

/** Shows only the names of an object, whose values may be secrets. */
function describe(value: unknown): string {
  // Unquoted, these would look like values of the expected type.
  if (typeof value === 'string') return /^(-?[\d.]*|true|false)$/.test(value) ? `'${value}'` : value
  if (Array.isArray(value))
    return `[${value.slice(0, 3).map(describe).join(', ')}${value.length > 3 ? ', ...' : ''}]`
  if (!isObject(value)) return inspect(value)
  return isPlainObject(value) ? `{ ${Object.keys(value).join(', ')} }` : value.constructor.name
}

function isObject(value: unknown): value is object {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

/** False for a `Map`, for example, whose entries are not its properties. */
export function isPlainObject(value: unknown): boolean {
  return Object.prototype.toString.call(value) === '[object Object]'
}

function hasMethods(value: unknown, names: readonly string[]): boolean {
  return names.every((name) => typeof Object(value)[name] === 'function')
}
