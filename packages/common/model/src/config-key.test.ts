import { describe, expect, it } from 'vitest'
import { type ConfigKey, canonicalValue, validateCanonicalValue } from './config-key.ts'
import { validateTopicConfig } from './topic-config.ts'

function key(type: ConfigKey['type'], overrides: Partial<ConfigKey> = {}): ConfigKey {
  return { name: 'k', type, default: '', effect: 'supported', documentation: '', ...overrides }
}

describe('canonicalValue()', () => {
  it.each<[ConfigKey['type'], string, string]>([
    ['int', ' +007 ', '7'],
    ['long', '-0', '0'],
    ['boolean', ' TRUE', 'true'],
    ['string', ' a ', 'a'],
    ['int', 'many', 'many'],
    ['int', '9'.repeat(40), '9'.repeat(40)],
    ['double', '1e-1', '1e-1'],
  ])('%s %j is %j', (type, raw, canonical) => {
    expect(canonicalValue(key(type), raw)).toBe(canonical)
  })
})

describe('validateCanonicalValue()', () => {
  it.each<[ConfigKey, string[], string[]]>([
    [key('short'), ['-32768', '32767'], ['-32769', '32768', '', '1.0', '0x1']],
    [key('int'), ['-2147483648', '2147483647'], ['2147483648', '-2147483649', '+1']],
    [key('long'), ['9223372036854775807'], ['9223372036854775808', '9'.repeat(40)]],
    [key('int', { min: 4, max: 9 }), ['4', '9'], ['3', '10']],
    [key('int', { oneOf: ['-1', '1'] }), ['-1', '1'], ['0']],
    [key('double', { min: 0 }), ['0', '.5', '1.', '1e-1'], ['-0.1', '', '1e', 'NaN', '0x1']],
    [key('boolean'), ['true', 'false'], ['yes', '']],
    [key('list', { oneOf: ['a', 'b'] }), ['', 'a', 'b, a'], ['a,', 'c', ',']],
    [key('string', { format: { pattern: /^x/, description: 'an x' } }), ['x'], ['y', '']],
  ])('%j', (configKey, valid, invalid) => {
    expect(valid.map((value) => validateCanonicalValue(configKey, value))).toEqual(
      valid.map(() => undefined),
    )
    for (const value of invalid)
      expect(validateCanonicalValue(configKey, value), value).toBeTypeOf('string')
  })
})

describe('validateTopicConfig()', () => {
  it('returns the canonical value or a validation error', () => {
    expect(validateTopicConfig('retention.ms', ' +5')).toEqual({ value: '5' })
    expect(validateTopicConfig('retention.ms', '1d12h')).toEqual({ value: '129600000' })
    expect(validateTopicConfig('segment.bytes', '64MiB')).toEqual({ value: '67108864' })
    expect(validateTopicConfig('retention.bytes', '7d').problem).toContain('an integer')
    expect(validateTopicConfig('preallocate', 'TRUE')).toEqual({ value: 'true' })
    expect(validateTopicConfig('retention.mss', '5').problem).toContain('retention.ms')
    expect(validateTopicConfig('remote.storage.enable', 'true')).toEqual({ value: 'true' })
  })

  it.each(['leader', 'follower'])('validates the %s throttled replica list', (side) => {
    const problemOf = (value: string) =>
      validateTopicConfig(`${side}.replication.throttled.replicas`, value).problem
    for (const value of ['', '*', '0:1', '0:1, 1:2', '0:1,'])
      expect(problemOf(value)).toBeUndefined()
    for (const value of ['1', '*,0:1', 'none', '0:1;1:2'])
      expect(problemOf(value)).toBeTypeOf('string')
  })
})
