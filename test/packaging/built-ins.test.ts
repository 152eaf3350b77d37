// Compares what the release build supplies to older runtimes with the built-ins of this one.
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import * as builtIns from '../../dev/release/built-ins/index.ts'
import * as json from '../../dev/release/built-ins/json.ts'
import { iteratorHelpers, setMethods } from '../../dev/release/built-ins/methods.ts'
import * as stacks from '../../dev/release/built-ins/stacks.ts'
import * as statics from '../../dev/release/built-ins/statics.ts'
import { lowerBuiltIns } from '../../dev/release/lowering.ts'

const numbers = fc.array(fc.nat(6), { maxLength: 6 })
const call = (target: object, name: string, ...args: unknown[]) =>
  Reflect.apply(Reflect.get(target, name), target, args)
const methodsOf = (prototype: object) =>
  Object.getOwnPropertyNames(prototype).filter((name) => name !== 'constructor')

it('has every iterator helper', () => {
  expect(Object.keys(iteratorHelpers).sort()).toEqual(methodsOf(Iterator.prototype).sort())
})

it.each(Object.keys(iteratorHelpers))(
  '%s reads and closes an iterator as the built-in',
  async (name) => {
    function observe(
      items: number[],
      n: number,
      run: (source: object, args: unknown[]) => unknown,
    ) {
      const log: unknown[] = []
      const source = Object.assign(items.values(), {
        return: () => ({ done: true, value: void log.push('closed') }),
      })
      const callback = (...args: number[]) => {
        log.push(args)
        return name === 'flatMap' ? args : (args[0] as number) % (n + 1)
      }
      const initial = name === 'reduce' && (n > 2 || items.length === 0) ? [n] : []
      const result = run(source, name === 'take' || name === 'drop' ? [n] : [callback, ...initial])
      return { result: typeof result === 'object' ? [...(result as unknown[])] : result, log }
    }
    await fc.assert(
      fc.property(numbers, fc.nat(5), (items, n) => {
        expect(
          observe(items, n, (source, args) => call(iteratorHelpers, name, source, ...args)),
        ).toEqual(observe(items, n, (source, args) => call(source, name, ...args)))
      }),
    )
  },
)

it.each(Object.keys(setMethods))(
  '%s of a set has the result and order of the built-in',
  async (name) => {
    const listed = (result: unknown) => (result instanceof Set ? [...result] : result)
    await fc.assert(
      fc.property(numbers, numbers, (a, b) => {
        const [set, other] = [new Set(a), new Map(b.map((key) => [key, 'value']))]
        expect(listed(call(setMethods, name, set, other))).toEqual(listed(call(set, name, other)))
      }),
    )
  },
)

it('escapes a regular expression as the built-in', () => {
  const characters = Array.from({ length: 0x10000 }, (_, code) => String.fromCharCode(code))
  for (const text of [characters.join(''), 'a1', '1a', '_😀']) {
    expect(statics.escapeRegExp(text)).toBe(RegExp.escape(text))
  }
})

it('groups and collects as the built-ins', async () => {
  const [items, keyOf] = [[3, 4, 5, 7], (item: number, index: number) => (item + index) % 2]
  expect(statics.groupByToMap(items, keyOf)).toStrictEqual(Map.groupBy(items, keyOf))
  expect(statics.groupByToObject(items, keyOf)).toStrictEqual(Object.groupBy(items, keyOf))
  const promises = items.map(async (item) => item)
  expect(await statics.fromAsync(promises, keyOf)).toEqual(await Array.fromAsync(promises, keyOf))
})

it.each([
  ['DisposableStack', 'dispose', stacks.DisposableStack],
  ['AsyncDisposableStack', 'disposeAsync', stacks.AsyncDisposableStack],
] as const)('%s disposes once, in reverse, and past failures', async (name, dispose, supplied) => {
  async function observe(Stack: new () => object) {
    const log: unknown[] = []
    const original = new Stack()
    call(original, 'use', { [Symbol.dispose]: () => log.push('used') })
    call(original, 'use', undefined)
    for (const text of ['first', 'second']) call(original, 'defer', () => JSON.parse(text))
    call(original, 'adopt', 'adopted', (value: string) => log.push(value))
    const moved = call(original, 'move') as object
    for (const stack of [original, moved, moved]) {
      await Promise.try(call, stack, dispose).then(
        () => log.push('done'),
        ({ error, suppressed }) => log.push(error.message, suppressed.message),
      )
    }
    return log
  }
  expect(await observe(supplied)).toEqual(await observe(globalThis[name]))
})

describe('JSON', () => {
  const native = JSON as unknown as typeof json
  const texts = fc.oneof(
    fc.json(),
    fc.constant(
      String.raw`{"b":1.50,"2":[-0,1E+400],"b":9007199254740993,"__proto__":7,"\\":"\"1"}`,
    ),
  )

  it('revives numbers with their source, and writes raw text, as the built-in', async () => {
    function observe({ parse, stringify, rawJSON }: typeof json, text: string) {
      const keys: string[] = []
      const revived = parse(text, (key, value, { source = '' }) => {
        keys.push(key)
        return typeof value === 'number' ? rawJSON(source) : (value ?? undefined)
      })
      const replacer = (_: string, value: unknown) => (value === true ? rawJSON('"$&"') : value)
      return [keys, stringify(revived), stringify(revived, replacer, 2), stringify(parse(text))]
    }
    await fc.assert(
      fc.property(texts, (text) => {
        expect(observe(json, text)).toEqual(observe(native, text))
      }),
    )
  })

  it('does not take data for raw text, and rejects malformed text', () => {
    expect(json.stringify({ rawJSON: '1' })).toBe('{"rawJSON":"1"}')
    expect(() => json.rawJSON('NaN')).toThrow(SyntaxError)
    expect(() => json.parse('{1:01}', () => 0)).toThrow(SyntaxError)
  })
})

describe('lowering', () => {
  const run = (code: string) => new Function('__builtIns', code.replace(/^import .*?;/, ''))

  it.each([
    'return [1, 2].values().drop(1).map((x) => x * 2).toArray()',
    'const a = undefined; return a?.b.values().map(String).toArray().length',
    'const a = { b: [1] }; return a?.b\n  .map(String)?.filter(Boolean)',
    'return(new Set([1])).union(new Set([2]))',
    'return Map.groupBy(["é"], (x) => x).keys().toArray()',
    'return Iterator.from([1]).some(() => new TypeError() instanceof Error)',
  ])('keeps the result of %j', (code) => {
    const lowered = lowerBuiltIns(`function main() { ${code} }`)
    expect(lowered).toContain('__builtIns.withMethod')
    expect(run(`${lowered}; return main()`)(builtIns)).toEqual(run(code)())
  })
})
