import { describe, expect, it } from 'vitest'
import { checkLinearizable, type Operation } from './linearizability.ts'
import {
  type ProducerIdBlock,
  producerIdModel,
  type TopicInput,
  type TopicOutput,
  topicModel,
} from './metadata-models.ts'

const name = 't'
type Step = [TopicInput, TopicOutput]

const create = (id: string, partitions = 1): Step => [
  { type: 'create', name, partitions },
  { type: 'created', id, partitions },
]
const remove: Step = [{ type: 'delete', name }, { type: 'done' }]
const observe = (id: string, partitions = 1): Step => [
  { type: 'describe', name },
  { type: 'topic', id, partitions },
]
const absent: Step = [{ type: 'describe', name }, { type: 'unknownTopic' }]
const exists: Step = [{ type: 'create', name, partitions: 1 }, { type: 'alreadyExists' }]
const grow = (count: number, type: 'done' | 'invalidPartitions' = 'done'): Step => [
  { type: 'addPartitions', name, count },
  { type },
]
const setTo = (value: string): Step => [
  { type: 'setConfig', name, key: 'k', value },
  { type: 'done' },
]
const append = (value: string): Step => [
  { type: 'appendConfig', name, key: 'k', value },
  { type: 'done' },
]
const config = (value: string | undefined): Step => [
  { type: 'readConfig', name, key: 'k' },
  { type: 'config', value },
]
/** An operation with an unknown outcome. */
const indeterminate = ([input]: Step): TopicInput => input

/** Checks sequential operations. One without a response may take effect at any later time. */
function verdictOf(...steps: (Step | TopicInput)[]): string {
  const operations = steps.map(
    (step, index): Operation<TopicInput, TopicOutput> =>
      Array.isArray(step)
        ? {
            invokedAt: 2 * index,
            input: step[0],
            outcome: { kind: 'ok', returnedAt: 2 * index + 1, output: step[1] },
          }
        : { invokedAt: 2 * index, input: step, outcome: { kind: 'unknown' } },
  )
  return checkLinearizable(topicModel, operations).kind
}

describe('topic', () => {
  it.each<[string, (Step | TopicInput)[]]>([
    [
      'is created, deleted and recreated',
      [absent, create('a'), exists, observe('a'), remove, absent, create('b'), observe('b')],
    ],
    [
      'grows',
      [
        create('a', 2),
        grow(1, 'invalidPartitions'),
        grow(2, 'invalidPartitions'),
        grow(5),
        observe('a', 5),
      ],
    ],
    [
      'has configs',
      [create('a'), config(undefined), setTo('x'), append('y'), append('x'), config('x,y')],
    ],
    [
      'loses its configs on deletion',
      [create('a'), setTo('x'), remove, create('b'), config(undefined)],
    ],
    [
      'may appear after an indeterminate creation',
      [indeterminate(create('a')), absent, observe('a'), observe('a')],
    ],
    [
      'may disappear after an indeterminate deletion',
      [create('a'), indeterminate(remove), observe('a'), absent, absent],
    ],
    [
      'may grow after an indeterminate expansion',
      [create('a'), indeterminate(grow(3)), observe('a'), observe('a', 3)],
    ],
    [
      'may already exist after an indeterminate creation',
      [indeterminate(create('a')), exists, observe('z')],
    ],
  ])('%s', (_, steps) => {
    expect(verdictOf(...steps)).toBe('linearizable')
  })

  it.each<[string, (Step | TopicInput)[]]>([
    ['is visible after deletion', [create('a'), remove, observe('a')]],
    ['is missing after creation', [create('a'), absent]],
    ['is created twice', [create('a'), create('b')]],
    ['is recreated with an old id', [create('a'), remove, create('a')]],
    ['is described with the wrong id', [create('a'), observe('b')]],
    ['changes its id', [indeterminate(create('a')), observe('a'), observe('b')]],
    [
      'regains a deleted id through an indeterminate creation',
      [create('a'), indeterminate(create('b')), remove, observe('a')],
    ],
    ['exists without being created', [exists]],
    ['is deleted twice', [create('a'), remove, remove]],
    ['shrinks', [create('a', 3), grow(2)]],
    ['rejects a valid partition increase', [create('a'), grow(2, 'invalidPartitions')]],
    [
      'reverts a partition increase',
      [create('a'), indeterminate(grow(3)), observe('a', 3), observe('a')],
    ],
    ['loses a config', [create('a'), setTo('x'), append('y'), config('x')]],
    ['duplicates a list config item', [create('a'), append('y'), append('y'), config('y,y')]],
    [
      'inherits the config of a deleted topic',
      [create('a'), setTo('x'), remove, create('b'), config('x')],
    ],
    ['is created with the wrong partition count', [create('a', 2), observe('a', 1)]],
  ])('is not linearizable when it %s', (_, steps) => {
    expect(verdictOf(...steps)).toBe('violation')
  })
})

describe('producer ids', () => {
  const allocate = (first: number, invokedAt: number, returnedAt: number) =>
    ({
      invokedAt,
      input: 'allocate',
      outcome: { kind: 'ok', returnedAt, output: { first, length: 10 } },
    }) satisfies Operation<'allocate', ProducerIdBlock>
  const lost = { invokedAt: 0, input: 'allocate', outcome: { kind: 'unknown' } } as const

  it.each<[string, Operation<'allocate', ProducerIdBlock>[], string]>([
    [
      'concurrent allocations may complete in any order',
      [allocate(10, 0, 9), allocate(0, 1, 8)],
      'linearizable',
    ],
    [
      'lost responses may leave gaps',
      [allocate(0, 0, 1), lost, allocate(20, 2, 3)],
      'linearizable',
    ],
    ['blocks must not overlap', [allocate(0, 0, 9), allocate(5, 1, 8)], 'violation'],
    ['sequential blocks must increase', [allocate(10, 0, 1), allocate(0, 2, 3)], 'violation'],
  ])('%s', (_, operations, expected) => {
    expect(checkLinearizable(producerIdModel, operations).kind).toBe(expected)
  })
})
