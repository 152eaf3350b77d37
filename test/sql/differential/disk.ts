import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { silentLogger } from '@naru/base'
import type { SeededRandom } from '@naru/fakes'
import { resolveConfig, StateDirectory } from '../../../packages/sdk/streams/src/runtime/index.ts'
import type { ByteStore } from '../../../packages/sdk/streams/src/state/byte-store.ts'
import type { PlannedStore } from '../../../packages/sdk/streams/src/state/store-definition.ts'
import {
  crash,
  damageFile,
  type Files,
  readFiles,
} from '../../../packages/sdk/streams/src/testing/file-damage.ts'

/** A real state directory for the tasks of a simulation. It is created for the first store. */
export class Disk implements AsyncDisposable {
  /** What has happened to it, for the coverage. */
  readonly conditions = new Set<string>()
  readonly #random: SeededRandom
  readonly #versions: Files[] = []
  #stateDir: string | undefined
  #directory: StateDirectory | undefined

  constructor(random: SeededRandom) {
    this.#random = random
  }

  /** The simulator's option of that name. */
  readonly bytesOf = async ({ topic }: PlannedStore, partition: number): Promise<ByteStore> => {
    this.#directory ??= await this.#open()
    return await this.#directory.acquire(`${topic}/${partition}`, '', () => true)
  }

  /** Closes the directory or lets it crash, and damages a file. All tasks must then restart. */
  async damage(): Promise<void> {
    if (this.#directory === undefined) return
    const random = this.#random
    const { path } = this.#directory
    // Opening a database moves its log into a table.
    if (random.chance(0.5)) {
      await this.#close()
      this.#versions.push(readFiles(path))
      this.#directory = await this.#open()
    }
    await (random.chance(0.5) ? crash(path, this.#close) : this.#close())
    damageFile(path, random, { versions: this.#versions })
    this.#directory = await this.#open()
    const isDiscarded = this.#directory.pastDamage !== undefined
    this.conditions.add(`damaged state, ${isDiscarded ? 'rebuilt' : 'resumed'}`)
    await this.#directory.forgetDamage()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#close()
    if (this.#stateDir !== undefined) rmSync(this.#stateDir, { recursive: true })
  }

  #open(): Promise<StateDirectory> {
    this.#stateDir ??= mkdtempSync(join(tmpdir(), 'naru-fuzz-'))
    const options = { applicationId: 'app', bootstrap: '', logger: silentLogger }
    return StateDirectory.open(resolveConfig({ ...options, stateDir: this.#stateDir }))
  }

  readonly #close = async () => {
    await this.#directory?.[Symbol.asyncDispose]()
    this.#directory = undefined
  }
}
