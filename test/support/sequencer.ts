/** The order in which Vitest starts the test files. */
import { hash } from 'node:crypto'
import { relative } from 'node:path'
import { BaseSequencer, type TestSpecification } from 'vitest/node'
import { readDurations } from './durations.ts'

export class Sequencer extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const sorted = await super.sort(files)
    const pathOf = ({ moduleId }: TestSpecification) => relative(this.ctx.config.root, moduleId)
    const isIsolated = ({ project }: TestSpecification) => project.config.isolate

    // The longest files start first, so that a run does not end with one file and idle workers.
    // A file without a recorded duration may be long too.
    const durations = readDurations()
    const secondsOf = (file: TestSpecification) => durations[pathOf(file)] ?? Number.MAX_VALUE
    const isolated = sorted.filter(isIsolated).sort((a, b) => secondsOf(b) - secondsOf(a))

    // Vitest keeps a shared process only while consecutive files can use it.
    const sharing = sorted.filter((file) => !isIsolated(file))
    const seed = process.env['NARU_SEED']
    if (seed !== undefined) {
      const keyOf = (file: TestSpecification) => hash('sha1', `${seed} ${pathOf(file)}`)
      sharing.sort((a, b) => keyOf(a).localeCompare(keyOf(b)))
    }
    return [...isolated, ...sharing]
  }
}
