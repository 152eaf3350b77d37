import { withTimeout } from '@naru/platform/isolation'
import {
  _,
  Ajv,
  type AnySchema,
  type CodeKeywordDefinition,
  type ErrorObject,
  type Options,
  type ValidateFunction,
} from 'ajv'
import { Ajv2019 } from 'ajv/dist/2019.js'
import { Ajv2020 } from 'ajv/dist/2020.js'
import draft04 from 'ajv-draft-04'
import formats, { type FormatName } from 'ajv-formats'
import { RE2JS } from 're2js'
import { SerializationError } from '../errors.ts'
import { Decimal } from '../values/decimal.ts'

/** The worst-case number of steps that may run without the watchdog. */
const maxUnguardedCost = 100_000_000
const divisionCost = 100_000
/** RE2 unrolls repetitions, so a short pattern can compile to a large program. */
const maxRe2Instructions = 20_000
const maxRe2PatternLength = 256
const budgetExhausted = new RangeError('validation needs the watchdog')

/** The formats of the specification. Ajv's others include patterns that backtrack heavily. */
const formatNames: FormatName[] = [
  'date',
  'time',
  'date-time',
  'duration',
  'email',
  'hostname',
  'ipv4',
  'ipv6',
  'uri',
  'uri-reference',
  'uuid',
  'json-pointer',
]

/**
 * Ajv with bounded CPU time. Nested references can take exponential time, and `uniqueItems`
 * quadratic time. Validation therefore tracks an upper bound of its cost, and restarts under a
 * watchdog if that bound gets large.
 */
export class Validator {
  readonly #validate: ValidateFunction
  readonly #schemaLength: number
  readonly #timeoutMs: number
  /** The worst-case cost of applying the schema once, without following references. */
  #passCost = 0
  #budget = 0
  #re2Instructions = 0

  constructor(schema: unknown, references: ReadonlyMap<string, unknown>, timeoutMs: number) {
    this.#timeoutMs = timeoutMs
    const ajv = createAjv(schema, {
      strict: false,
      logger: false,
      // @naru/schemas has validated the schema.
      validateSchema: false,
      ownProperties: true,
      inlineRefs: false,
      code: { regExp: Object.assign((pattern: string) => this.#regExp(pattern), { code: '' }) },
    })
    formats.default(ajv, formatNames)
    // In binary floating point, 19.99 is not a multiple of 0.01.
    ajv.removeKeyword('multipleOf').addKeyword({
      keyword: 'multipleOf',
      type: 'number',
      errors: false,
      error: { message: ({ schema: divisor }) => `must be a multiple of ${divisor}` },
      validate: (divisor: number, value: number) => {
        this.#charge(divisionCost)
        return new Decimal(value).modulo(divisor).isZero()
      },
    })
    for (const keyword of ['$ref', '$dynamicRef', '$recursiveRef']) this.#meter(ajv, keyword)
    this.#schemaLength = JSON.stringify([schema, ...references.values()]).length
    for (const [name, reference] of references) {
      ajv.addSchema(
        reference as AnySchema,
        ajv.opts.uriResolver.resolve(Object(schema).$id ?? '', name),
      )
    }
    this.#validate = ajv.compile(schema as AnySchema)
    if (this.#validate.schemaEnv.$async) throw new TypeError('$async is not supported')
  }

  /** Throws unless the JSON text matches the schema. Numbers are compared as doubles. */
  validate(text: string): void {
    const data = JSON.parse(text)
    this.#passCost = text.length * (text.length + this.#schemaLength)
    if (!this.#isValid(data)) throw explain(this.#validate.errors ?? [], data)
  }

  #isValid(data: unknown): boolean {
    try {
      this.#budget = maxUnguardedCost
      this.#charge(this.#passCost)
      return this.#validate(data)
    } catch (error) {
      if (error !== budgetExhausted) throw error
      this.#budget = Infinity
      return withTimeout('validation', this.#timeoutMs, () => this.#validate(data))
    }
  }

  #charge(cost: number): void {
    this.#budget -= cost
    if (this.#budget <= 0) throw budgetExhausted
  }

  /** Charges one pass for each evaluation of a keyword. */
  #meter(ajv: Ajv, keyword: string): void {
    const definition = ajv.getKeyword(keyword) as CodeKeywordDefinition | false
    if (definition === false) return
    const charge = () => this.#charge(this.#passCost)
    ajv.removeKeyword(keyword).addKeyword({
      ...definition,
      code(context) {
        context.gen.code(_`${context.gen.scopeValue('func', { ref: charge })}()`)
        definition.code(context)
      },
    })
  }

  #regExp(pattern: string): { test(text: string): boolean; toString(): string } {
    const linear = this.#re2Instructions < maxRe2Instructions ? compileLinear(pattern) : undefined
    this.#re2Instructions += linear?.programSize() ?? 0
    const engine = linear ?? compileBacktracking(pattern)
    const costPerCharacter = linear ? 50 * linear.programSize() : maxUnguardedCost
    return {
      test: (text) => {
        this.#charge((text.length + 1) * costPerCharacter)
        return engine.test(text)
      },
      // Ajv deduplicates patterns by this string.
      toString: () => pattern,
    }
  }
}

/** RE2 has no lookarounds or backreferences, and its whitespace class is limited to ASCII. */
function compileLinear(pattern: string): RE2JS | undefined {
  if (pattern.length > maxRe2PatternLength || /\\s/i.test(pattern)) return undefined
  try {
    return RE2JS.compile(RE2JS.translateRegExp(pattern))
  } catch {
    return undefined
  }
}

function compileBacktracking(pattern: string): RegExp {
  try {
    return new RegExp(pattern, 'u')
  } catch {
    // Unicode mode rejects redundant escapes, which Java accepts.
    return new RegExp(pattern)
  }
}

function createAjv(schema: unknown, options: Options): Ajv {
  const dialect = String(Object(schema).$schema)
  if (dialect.includes('draft-04')) return new draft04.default(options)
  const Dialect = dialect.includes('2020-12')
    ? Ajv2020
    : dialect.includes('2019-09')
      ? Ajv2019
      : Ajv
  // Ajv rejects `id`, which later drafts treat like any other unknown keyword.
  return new Dialect(options).removeKeyword('id')
}

/** Reports the deepest error, which belongs to the branch of a union that matched best. */
function explain(errors: readonly ErrorObject[], data: unknown): SerializationError {
  const {
    instancePath,
    params,
    message = 'is invalid',
  } = errors.reduce((best, error) =>
    error.instancePath.length >= best.instancePath.length ? error : best,
  )
  const path: (string | number)[] = []
  let parent = data
  for (const token of instancePath.split('/').slice(1)) {
    const key = token.replaceAll('~1', '/').replaceAll('~0', '~')
    path.push(Array.isArray(parent) ? Number(key) : key)
    parent = Object(parent)[key]
  }
  const property =
    params['missingProperty'] ?? params['additionalProperty'] ?? params['unevaluatedProperty']
  if (property !== undefined) return new SerializationError(message, [...path, property])
  return new SerializationError(`${message}, got ${JSON.stringify(parent).slice(0, 100)}`, path)
}
