/** Global setup: prepares the examples once, before any test runs. */
import { prepareExamples } from './example-programs.ts'

export function setup(): void {
  prepareExamples()
}
