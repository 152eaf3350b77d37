import { expect, it } from 'vitest'
import { validateConfigValue } from './config-key.ts'
import { dynamicBrokerConfigKeys, parseThrottleRate } from './dynamic-broker-config.ts'
import { parseThrottledReplicas } from './throttled-replicas.ts'

it.each(dynamicBrokerConfigKeys.filter(({ name }) => name.endsWith('.throttled.rate')))(
  '$name accepts a non-negative rate and defaults to unlimited',
  (key) => {
    expect(validateConfigValue(key, ' +02000 ')).toEqual({ value: '2000' })
    for (const bad of ['-1', 'fast', '', '1.5', '9223372036854775808']) {
      expect(validateConfigValue(key, bad).problem, bad).toContain(key.name)
    }
    expect(parseThrottleRate('2000')).toBe(2_000)
    expect(parseThrottleRate(key.default)).toBe(Number.POSITIVE_INFINITY)
  },
)

it.each([
  ['', []],
  ['*', ['0:1', '0:2', '7:1']],
  ['0:1', ['0:1']],
  [' 00:1 , 7:01,', ['0:1', '7:1']],
])('parses the throttled replica list %j', (value, throttled) => {
  const replicas = parseThrottledReplicas(value)
  const candidates: [number, number][] = [
    [0, 1],
    [0, 2],
    [7, 1],
  ]
  const matches = candidates.filter(([partition, broker]) => replicas.has(partition, broker))
  expect(matches.map((pair) => pair.join(':'))).toEqual(throttled)
})
