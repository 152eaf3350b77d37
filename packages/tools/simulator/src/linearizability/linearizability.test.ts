import { SeededRandom } from '@naru/fakes'
import { describe, expect, it } from 'vitest'
import { checkLinearizable, type Model, type Operation } from './linearizability.ts'
import {
  type RegisterInput,
  type RegisterOutput,
  registerModel,
  type TopicInput,
  type TopicOutput,
  type TopicState,
  topicModel,
} from './metadata-models.ts'
import { checkOperations, OperationLog } from './operation-log.ts'

type RegisterOperation = Operation<RegisterInput, RegisterOutput>

const read = (value: number): [RegisterInput, RegisterOutput] => [{ type: 'read' }, value]
const write = (value: number): [RegisterInput, RegisterOutput] => [{ type: 'write', value }, true]
const set = (from: number, to: number, isSet: boolean): [RegisterInput, RegisterOutput] => [
  { type: 'compareAndSet', from, to },
  isSet,
]

function ok<I, O>(invokedAt: number, returnedAt: number, [input, output]: [I, O]): Operation<I, O> {
  return { invokedAt, input, outcome: { kind: 'ok', returnedAt, output } }
}

function unknown<I>(invokedAt: number, [input]: readonly [I, unknown]): Operation<I, never> {
  return { invokedAt, input, outcome: { kind: 'unknown' } }
}

function failed<I>(invokedAt: number, [input]: readonly [I, unknown]): Operation<I, never> {
  return { invokedAt, input, outcome: { kind: 'failed' } }
}

const verdictOf = (...operations: RegisterOperation[]) =>
  checkLinearizable(registerModel, operations).kind

/**
 * A reference checker that tries every order of every subset. Feasible only for tiny operation
 * logs.
 */
function bruteForce<S, I, O>(
  model: Model<S, I, O>,
  operations: readonly Operation<I, O>[],
): boolean {
  const rest = operations.filter(({ outcome }) => outcome.kind !== 'failed')
  const endOf = ({ outcome }: Operation<I, O>) =>
    outcome.kind === 'ok' ? outcome.returnedAt : Number.POSITIVE_INFINITY
  const linearize = (state: S, remaining: readonly Operation<I, O>[]): boolean => {
    if (remaining.every(({ outcome }) => outcome.kind === 'unknown')) return true
    return remaining.some((next) => {
      if (remaining.some((other) => other !== next && endOf(other) < next.invokedAt)) return false
      const output = next.outcome.kind === 'ok' ? next.outcome.output : undefined
      const after = model.step(state, next.input, output)
      return (
        after !== undefined &&
        linearize(
          after,
          remaining.filter((other) => other !== next),
        )
      )
    })
  }
  return linearize(model.initial, rest)
}

describe('register', () => {
  it.each<[string, RegisterOperation[]]>([
    ['empty operation log', []],
    ['sequential operations', [ok(0, 1, write(1)), ok(2, 3, read(1)), ok(4, 5, set(1, 2, true))]],
    [
      'reads concurrent with a write see the old, then the new value',
      [ok(0, 9, write(1)), ok(1, 2, read(0)), ok(3, 4, read(1))],
    ],
    ['a read that ends when a write begins', [ok(0, 5, read(1)), ok(5, 6, write(1))]],
    [
      'an indeterminate write that took effect',
      [unknown(0, write(1)), ok(5, 6, read(0)), ok(7, 8, read(1))],
    ],
    ['an indeterminate write that had no effect', [unknown(0, write(1)), ok(5, 6, read(0))]],
    ['a write that failed', [failed(0, write(1)), ok(5, 6, read(0))]],
    [
      'two indeterminate writes of the same value',
      [
        unknown(0, write(1)),
        unknown(1, write(1)),
        ok(2, 3, read(1)),
        ok(4, 5, write(2)),
        ok(6, 7, read(2)),
        ok(8, 9, read(1)),
      ],
    ],
    [
      'one of two concurrent CAS operations succeeds',
      [ok(0, 5, set(0, 1, true)), ok(1, 4, set(0, 2, false)), ok(6, 7, read(1))],
    ],
  ])('accepts: %s', (_, operations) => {
    expect(verdictOf(...operations)).toBe('linearizable')
    expect(bruteForce(registerModel, operations)).toBe(true)
  })

  it.each<[string, RegisterOperation[]]>([
    ['a stale read', [ok(0, 1, write(1)), ok(2, 3, read(0))]],
    ['a read of a value that was never written', [ok(0, 1, write(1)), ok(2, 3, read(7))]],
    ['non-monotonic reads', [ok(0, 9, write(1)), ok(1, 2, read(1)), ok(3, 4, read(0))]],
    [
      'conflicting CAS operations both succeed',
      [ok(0, 5, set(0, 1, true)), ok(1, 4, set(0, 2, true))],
    ],
    [
      'conflicting CAS operations both fail',
      [ok(0, 5, set(0, 1, false)), ok(1, 4, set(0, 2, false))],
    ],
    ['a failed write is read', [failed(0, write(1)), ok(5, 6, read(1))]],
    [
      'an indeterminate write is read before its invocation',
      [ok(0, 1, read(1)), unknown(2, write(1))],
    ],
    [
      'an indeterminate write takes effect twice',
      [unknown(0, write(1)), ok(2, 3, read(1)), ok(4, 5, write(2)), ok(6, 7, read(1))],
    ],
    [
      'readers observe two writes in different orders',
      [
        ok(0, 9, write(1)),
        ok(0, 9, write(2)),
        ok(1, 2, read(1)),
        ok(3, 4, read(2)),
        ok(5, 6, read(1)),
      ],
    ],
  ])('rejects: %s', (_, operations) => {
    expect(verdictOf(...operations)).toBe('violation')
    expect(bruteForce(registerModel, operations)).toBe(false)
  })

  it('reports the operation that cannot be linearized', () => {
    const verdict = checkLinearizable(registerModel, [ok(0, 1, write(1)), ok(2, 3, read(0))])
    expect(verdict).toMatchObject({
      detail: expect.stringContaining('in state 1 cannot linearize {"type":"read"} -> 0'),
    })
  })

  it('returns undecided when the step budget is exhausted', () => {
    const operations = Array.from({ length: 12 }, (_, value) => ok(0, 100, write(value)))
    const bad = [...operations, ok(101, 102, read(99))]
    expect(checkLinearizable(registerModel, bad, 200)).toEqual({ kind: 'undecided', steps: 201 })
    expect(checkLinearizable(registerModel, bad).kind).toBe('violation')
    const options = { objectOf: () => 'x', maxSteps: 200 }
    expect(checkOperations(registerModel, bad, options)).toMatchObject({
      violations: [],
      undecided: ['x'],
    })
  })
})

interface Workload<S, I, O> {
  readonly model: Model<S, I, O>
  randomInput(random: SeededRandom): I
  /** Returns the output and next state of a correct implementation. */
  execute(state: S, input: I, random: SeededRandom): { state: S; output: O }
}

const registers: Workload<number, RegisterInput, RegisterOutput> = {
  model: registerModel,
  randomInput: (random) => {
    const type = random.pick(['read', 'write', 'compareAndSet'] as const)
    if (type === 'read') return { type }
    if (type === 'write') return { type, value: random.below(4) }
    return { type, from: random.below(4), to: random.below(4) }
  },
  execute: (state, input) => {
    if (input.type === 'read') return { state, output: state }
    if (input.type === 'write') return { state: input.value, output: true }
    const isSet = state === input.from
    return { state: isSet ? input.to : state, output: isSet }
  },
}

const topics: Workload<TopicState, TopicInput, TopicOutput> = {
  model: topicModel,
  randomInput: (random) => {
    const name = `t${random.below(20)}`
    const type = random.pick([
      'create',
      'create',
      'delete',
      'describe',
      'describe',
      'addPartitions',
      'setConfig',
      'appendConfig',
      'readConfig',
    ] as const)
    const key = random.pick(['k', 'l'])
    const value = `v${random.below(3)}`
    if (type === 'create') return { type, name, partitions: 1 + random.below(2) }
    if (type === 'addPartitions') return { type, name, count: 1 + random.below(6) }
    if (type === 'setConfig' || type === 'appendConfig') return { type, name, key, value }
    if (type === 'readConfig') return { type, name, key }
    return { type, name }
  },
  execute: executeTopicOperation,
}

/** Implements Kafka's topic semantics independently of the model under test. */
function executeTopicOperation(state: TopicState, input: TopicInput, random: SeededRandom) {
  const { topic, deletedIds } = state
  const respond = (output: TopicOutput, next: TopicState = state) => ({ state: next, output })
  if (topic === undefined) {
    if (input.type !== 'create') return respond({ type: 'unknownTopic' })
    const created = { id: `id${random.uint32()}`, partitions: input.partitions }
    return respond(
      { type: 'created', ...created },
      { topic: { ...created, configs: {} }, deletedIds },
    )
  }
  if (input.type === 'create') return respond({ type: 'alreadyExists' })
  if (input.type === 'delete') return respond({ type: 'done' }, { topic: undefined, deletedIds })
  if (input.type === 'describe') {
    return respond({ type: 'topic', id: topic.id as string, partitions: topic.partitions })
  }
  if (input.type === 'addPartitions') {
    if (input.count <= topic.partitions) return respond({ type: 'invalidPartitions' })
    return respond({ type: 'done' }, { topic: { ...topic, partitions: input.count }, deletedIds })
  }
  const current = topic.configs[input.key]
  if (input.type === 'readConfig') return respond({ type: 'config', value: current })
  const items = current === undefined || input.type === 'setConfig' ? [] : current.split(',')
  const value = items.includes(input.value) ? items.join() : [...items, input.value].join()
  const configs = { ...topic.configs, [input.key]: value }
  return respond({ type: 'done' }, { topic: { ...topic, configs }, deletedIds })
}

/**
 * Generates a linearizable operation log. Each operation takes effect between its call and return;
 * an indeterminate one may take effect later or never.
 */
function generate<S, I, O>(
  workload: Workload<S, I, O>,
  random: SeededRandom,
  size: { operations: number; clients: number; objectOf: (input: I) => string; unknown: number },
): Operation<I, O>[] {
  const states = new Map<string, S>()
  const idleAt = Array.from({ length: size.clients }, () => 0)
  const planned = Array.from({ length: size.operations }, () => {
    const client = random.below(size.clients)
    const invokedAt = (idleAt[client] as number) + random.below(20) + 1
    const returnedAt = invokedAt + 1 + random.below(50)
    idleAt[client] = returnedAt
    const isUnknown = random.chance(size.unknown)
    const span = isUnknown ? 400 : returnedAt - invokedAt
    const effectDelay = isUnknown && random.chance(0.5) ? Infinity : random.below(span * 16) / 16
    return {
      input: workload.randomInput(random),
      invokedAt,
      returnedAt,
      isUnknown,
      effectAt: invokedAt + effectDelay,
    }
  })
  const log: Operation<I, O>[] = []
  for (const operation of planned.sort((a, b) => a.effectAt - b.effectAt)) {
    const { input, invokedAt, returnedAt, isUnknown, effectAt } = operation
    const name = size.objectOf(input)
    const before = states.get(name) ?? workload.model.initial
    if (effectAt === Infinity) {
      const kind = random.chance(0.5) ? 'failed' : 'unknown'
      log.push({ invokedAt, input, outcome: { kind } })
      continue
    }
    const { state, output } = workload.execute(before, input, random)
    states.set(name, state)
    log.push({
      invokedAt,
      input,
      outcome: isUnknown ? { kind: 'unknown' } : { kind: 'ok', returnedAt, output },
    })
  }
  return log
}

/** Injects one typical consistency anomaly into a valid operation log. */
function corrupt<I, O>(log: readonly Operation<I, O>[], random: SeededRandom): Operation<I, O>[] {
  const index = random.below(log.length)
  const other = random.below(log.length)
  const target = log[index] as Operation<I, O>
  const donor = log[other] as Operation<I, O>
  const without = log.filter((operation) => operation !== target)
  switch (random.below(5)) {
    case 0: // An effect without its operation.
      return without
    case 1: // A duplicate execution, much later.
      return target.outcome.kind === 'ok'
        ? [...log, { ...target, invokedAt: 900, outcome: { ...target.outcome, returnedAt: 901 } }]
        : [...log]
    case 2: // A real-time order violation: the operation gets another's interval.
      return target.outcome.kind === 'ok' && donor.outcome.kind === 'ok'
        ? [
            ...without,
            {
              ...target,
              invokedAt: donor.invokedAt,
              outcome: { ...target.outcome, returnedAt: donor.outcome.returnedAt },
            },
          ]
        : without
    case 3: // The response of another operation.
      return target.outcome.kind === 'ok' && donor.outcome.kind === 'ok'
        ? [...without, { ...target, outcome: { ...target.outcome, output: donor.outcome.output } }]
        : without
    default: // An applied operation reported as failed.
      return [...without, { ...target, outcome: { kind: 'failed' } }]
  }
}

describe.each([
  ['registers', registers as unknown as Workload<unknown, unknown, unknown>],
  ['topics', topics as unknown as Workload<unknown, unknown, unknown>],
])('random operation logs of %s', (_, workload) => {
  const singleObject = () => 'one'

  it('are accepted when the object is correct', () => {
    for (let seed = 1; seed <= 300; seed++) {
      const random = new SeededRandom(seed)
      const size = {
        operations: 40,
        clients: 5,
        objectOf: singleObject,
        unknown: random.pick([0, 0.1, 0.3]),
      }
      const verdict = checkLinearizable(workload.model, generate(workload, random, size))
      expect(verdict, `seed ${seed}`).toMatchObject({ kind: 'linearizable' })
    }
  })

  it('get the same verdict as brute force when corrupted', () => {
    const counts = { linearizable: 0, violation: 0, undecided: 0 }
    for (let seed = 1; seed <= 3_000; seed++) {
      const random = new SeededRandom(seed)
      const size = {
        operations: 7,
        clients: 3,
        objectOf: singleObject,
        unknown: random.pick([0, 0.3]),
      }
      const log = corrupt(generate(workload, random, size), random)
      const { kind } = checkLinearizable(workload.model, log)
      const isLinearizable = bruteForce(workload.model, log)
      expect(kind, `seed ${seed}`).toBe(isLinearizable ? 'linearizable' : 'violation')
      counts[kind]++
    }
    expect(counts.violation).toBeGreaterThan(500)
    expect(counts.linearizable).toBeGreaterThan(500)
  })
})

describe('OperationLog', () => {
  it('preserves real-time order and treats unsettled operations as unknown', () => {
    const log = new OperationLog<RegisterInput, RegisterOutput>()
    const first = log.invoke({ type: 'write', value: 1 })
    log.invoke({ type: 'write', value: 2 })
    const third = log.invoke({ type: 'write', value: 3 })
    first.ok(true)
    third.failed()
    log.invoke({ type: 'read' }).ok(2)
    const kinds = log.operations.map(({ outcome }) => outcome.kind)
    expect(kinds).toEqual(['ok', 'unknown', 'failed', 'ok'])
    const options = { objectOf: () => 'x' }
    expect(checkOperations(registerModel, log.operations, options).violations).toEqual([])
    log.invoke({ type: 'read' }).ok(1)
    expect(checkOperations(registerModel, log.operations, options).violations).toHaveLength(1)
  })

  it('checks 1,000 operations from 10 clients on 20 topics, per topic', () => {
    const size = {
      operations: 1_000,
      clients: 10,
      objectOf: (input: TopicInput) => input.name,
      unknown: 0.05,
    }
    const log = generate(topics, new SeededRandom(1), size)
    const verdict = checkOperations(topicModel, log, size)
    expect(verdict).toMatchObject({ objects: 20, violations: [], undecided: [] })
    expect(verdict.steps).toBeLessThan(50_000)
    const corrupted = log.map((operation) =>
      operation.outcome.kind === 'ok' &&
      operation.outcome.output.type === 'topic' &&
      operation.input.name === 't3'
        ? {
            ...operation,
            outcome: { ...operation.outcome, output: { type: 'unknownTopic' as const } },
          }
        : operation,
    )
    const { violations, undecided } = checkOperations(topicModel, corrupted, size)
    expect([violations.map(({ object }) => object), undecided]).toEqual([['t3'], []])
  })
})
