import type { TimeSlicer } from '@naru/base'

export type Slicer = Pick<TimeSlicer, 'shouldYield' | 'yield'>

/**
 * Runs long synchronous work, written as a generator that yields after each bounded step, in the
 * time slices of `slicer`. Without a slicer, it does not pause.
 */
export async function runSliced<T>(steps: Generator<void, T>, slicer?: Slicer): Promise<T> {
  for (;;) {
    if (slicer?.shouldYield()) await slicer.yield()
    const step = steps.next()
    if (step.done) return step.value
  }
}
