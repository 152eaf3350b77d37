import { expect, it } from 'vitest'
import { validateConfigValue } from '../config-key.ts'
import { dynamicBrokerConfigKey } from '../dynamic-broker-config.ts'
import { parseConnectionOverrides } from './connection-overrides.ts'

function parse(text: string) {
  const { problem } = validateConfigValue(
    dynamicBrokerConfigKey('max.connections.per.ip.overrides')!,
    text,
  )
  if (problem !== undefined) throw new Error(problem)
  return parseConnectionOverrides(text)!
}

it('parses IPv4, IPv6 and localhost', () => {
  expect(Object.fromEntries(parse('10.0.0.1:0, [FD00:0::1]:2,fd00::2:3,localhost:4'))).toEqual({
    '10.0.0.1': 0,
    'fd00::1': 2,
    'fd00::2': 3,
    '127.0.0.1': 4,
    '::1': 4,
  })
})

it.each(['app:1', '10.0.0.1', '10.0.0.1:-1', '10.0.0.256:1'])('rejects %s', (entry) => {
  expect(() => parse(entry)).toThrow(
    `${entry} for max.connections.per.ip.overrides: it must be IP:count`,
  )
})
