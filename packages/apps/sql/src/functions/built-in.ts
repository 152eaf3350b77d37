import { BIGINT } from '../types/sql-type.ts'
import type { Row } from '../types/value.ts'
import {
  type Aggregator,
  ANY,
  arrayLike,
  type FunctionDefinition,
  type FunctionRegistry,
  generic,
  type Lambda,
  lambda,
} from './definition.ts'

const [T, R] = [generic('T'), generic('R')]

const counter: Aggregator<bigint> = {
  stateType: BIGINT,
  initial: () => 0n,
  add: (count, [value]) => (value === null ? count : count + 1n),
  undo: (count, [value]) => (value === null ? count : count - 1n),
  merge: (first, second) => first + second,
  result: (count) => count,
}

const definitions: readonly FunctionDefinition[] = [
  {
    kind: 'scalar',
    name: 'TRANSFORM',
    description: 'Applies a lambda to each element of an array.',
    overloads: [
      {
        parameters: [arrayLike(T), lambda([T], R)],
        returns: arrayLike(R),
        create: () => (items: Row, map: Lambda) => items.map((item) => map(item)),
      },
    ],
  },
  {
    kind: 'aggregate',
    name: 'COUNT',
    description: 'Counts the rows in which the argument is not NULL.',
    overloads: [{ parameters: [ANY], returns: BIGINT, create: () => counter }],
  },
  {
    kind: 'table',
    name: 'EXPLODE',
    description: 'Yields one row for each element of an array.',
    overloads: [{ parameters: [arrayLike(T)], returns: T, create: () => (items: Row) => items }],
  },
]

export const builtInFunctions: FunctionRegistry = new Map(
  definitions.map((definition) => [definition.name, definition]),
)
