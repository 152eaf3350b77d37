/** The server-side assignors, by name. */
import type { Assignor } from './assignor.ts'
import { range } from './range-assignor.ts'
import { uniform } from './uniform-assignor.ts'

export const assignors = { uniform, range } as const satisfies { readonly [name: string]: Assignor }

export type AssignorName = keyof typeof assignors

export function isAssignor(name: string): name is AssignorName {
  return Object.hasOwn(assignors, name)
}
