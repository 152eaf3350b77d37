import { stripVTControlCharacters } from 'node:util'
import type { ReadyBroker } from '@naru/launcher'
import { describeExit, errorOutput } from '@naru/launcher'
import { describe, expect, it } from 'vitest'
import { readyText } from './dev-report.ts'

function broker(nodeId: number, overrides: Partial<ReadyBroker> = {}): ReadyBroker {
  const listeners = [{ listener: 'PLAINTEXT', host: 'localhost', port: 9091 + nodeId }]
  return { event: 'ready', nodeId, pid: nodeId, clusterId: 'c', listeners, ...overrides }
}

const quorum = (leaderId: number, leaderEpoch: number) => ({
  quorum: { leaderId, leaderEpoch, voters: [1, 2, 3] },
})

const linesOf = (brokers: readonly ReadyBroker[]) =>
  stripVTControlCharacters(readyText(brokers, 1_096)).split('\n')

describe('readyText()', () => {
  it('omits -b from the example commands on the default port', () => {
    const lines = linesOf([broker(1)])
    expect(lines.slice(0, 5)).toEqual([
      '  ✓ broker 1   kafka localhost:9092        ready in 1.1 s',
      '',
      '  Bootstrap    localhost:9092',
      '',
      '  Try          npx --no-install naru topic create orders -p 3',
    ])
  })

  it('lists each broker and the latest quorum state', () => {
    const grpc = (port: number) => ({ grpc: { host: 'localhost', port } })
    const lines = linesOf([
      broker(1, { ...grpc(9192), ...quorum(1, 1) }),
      broker(2, { ...grpc(9193), ...quorum(2, 3) }),
      broker(4, quorum(3, 2)),
    ])
    expect(lines.slice(0, 4)).toEqual([
      '  ✓ broker 1   kafka localhost:9092   grpc :9192',
      '  ✓ broker 2   kafka localhost:9093   grpc :9193',
      '  ✓ broker 4   kafka localhost:9095',
      '  ✓ quorum     leader 2 · epoch 3 · 2/3 voters        ready in 1.1 s',
    ])
  })

  it('names every broker, so that its addresses work while one broker is down', () => {
    const lines = linesOf([broker(1), broker(2), broker(3)])
    expect(lines).toContain('  Bootstrap    localhost:9092,localhost:9093,localhost:9094')
    expect(lines).toContain(
      '  Or           kcat -b localhost:9092,localhost:9093,localhost:9094 -L',
    )
    expect(lines).toContain('  Try          npx --no-install naru topic create orders -p 3')
  })

  it('adds -b to the example commands on a non-default port', () => {
    const listeners = [{ listener: 'PLAINTEXT', host: 'localhost', port: 19092 }]
    expect(linesOf([broker(1, { listeners })]).join('\n')).toContain(
      'npx --no-install naru topic create orders -p 3 -b localhost:19092',
    )
  })
})

it('describes a broker exit and extracts its error message', () => {
  const exit = { nodeId: 1, code: null, signal: 'SIGKILL', lastLines: ['a', '✗ b', 'c'] } as const
  expect(describeExit(exit)).toBe('on SIGKILL')
  expect(describeExit({ ...exit, code: 1 })).toBe('with code 1')
  expect(errorOutput(exit)).toBe('✗ b\nc')
  expect(errorOutput({ ...exit, lastLines: ['a', 'b'] })).toBe('a\nb')
})
