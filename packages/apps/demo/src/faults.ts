/** What the demos that kill processes in rounds have in common. */
import type { View } from '@naru/cli-kit'

export interface Fault {
  readonly round: number
  readonly killed: string
  /** Time from the kill until the affected work has made progress. */
  readonly resumedMs: number
}

export const faultView: View<Fault> = {
  kind: 'Faults',
  name: ({ killed }) => killed,
  fields: [
    { name: 'round', type: 'int32', value: ({ round }) => round },
    { name: 'killed', type: 'string', value: ({ killed }) => killed },
    { name: 'resumedMs', type: 'int32', value: ({ resumedMs }) => resumedMs },
  ],
}
