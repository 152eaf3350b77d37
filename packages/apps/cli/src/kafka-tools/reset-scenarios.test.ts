import type { Position } from '@naru/client'
import { expect, it } from 'vitest'
import { parseScenario, parseTopic } from './reset-scenarios.ts'

const nowMs = Date.UTC(2026, 0, 31, 12)
const ago = (ms: number) => ({ timestamp: BigInt(nowMs - ms) })

it.each([
  ['to-offset', '-5', 0n],
  ['to-offset', '+9223372036854775807', 2n ** 63n - 1n],
  ['to-datetime', '2026-01-31T12:00:00.000', ago(0)],
  ['to-datetime', '2026-01-31T12:00:00.000+02', ago(7_200_000)],
  ['to-datetime', '2026-01-31T12:00:00-00:30', ago(-1_800_000)],
  ['to-datetime', '1969-12-31T23:59:59.999Z', { timestamp: 0n }],
  ['by-duration', 'P1DT1H1M1.5S', ago(90_061_500)],
  ['by-duration', 'PT5M', ago(300_000)],
] as const)('--%s %s selects its position', async (option, value, expected) => {
  const positions: Position[] = []
  const scenario = parseScenario(option, value, nowMs)
  await scenario(async (to) => {
    positions.push(to)
    return []
  })
  expect(positions).toEqual([expected])
})

it.each([
  ['to-datetime', '2026-01-31'],
  ['to-datetime', '2026-02-30T00:00:00.000'],
  ['by-duration', 'P'],
  ['by-duration', 'P1DT'],
  ['by-duration', 'P1M'],
  ['shift-by', '1.5'],
  ['to-offset', '9223372036854775808'],
] as const)('rejects --%s %s', (option, value) => {
  expect(() => parseScenario(option, value, nowMs)).toThrow(`--${option} must be`)
})

it('shifts within the log, and only a committed offset', async () => {
  const shift = async (distance: string, before?: bigint) => {
    const scenario = parseScenario('shift-by', distance, nowMs)
    const [reset] = await scenario(async (to) => [
      { topic: 'orders', partition: 0, before, after: to === 'earliest' ? 10n : 20n },
    ])
    return reset?.after
  }
  const shifted = await Promise.all(['-9', '-2', '9'].map((distance) => shift(distance, 15n)))
  expect(shifted).toEqual([10n, 13n, 20n])
  await expect(shift('1')).rejects.toThrow('the group has committed none')
})

it('parses a topic with and without partitions', () => {
  expect(parseTopic('orders')).toEqual({ topic: 'orders' })
  expect(parseTopic('orders:0,2,0').partitions).toEqual([{ partition: 0 }, { partition: 2 }])
  expect(() => parseTopic('orders:')).toThrow('--topic must be')
})
