import { collectingAggregates } from './aggregate/collecting.ts'
import { countDistinct } from './aggregate/count-distinct.ts'
import { numericAggregates } from './aggregate/numeric.ts'
import type { FunctionDefinition, FunctionRegistry } from './definition.ts'
import { scalarFunctions } from './scalar/index.ts'
import { tableFunctions } from './table.ts'

export const functionsByCategory: Readonly<Record<string, readonly FunctionDefinition[]>> = {
  ...scalarFunctions,
  Aggregates: [...numericAggregates, countDistinct, ...collectingAggregates],
  'Table functions': tableFunctions,
}

export const builtInFunctions: FunctionRegistry = new Map(
  Object.values(functionsByCategory)
    .flat()
    .map((definition) => [definition.name, definition]),
)
