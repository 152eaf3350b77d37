import { dirname } from 'node:path/posix'
import { type Random, randomId } from '@naru/base'
import { RetriableError } from '@naru/connect-api'
import type { FileStore, StagedFile, Upload } from '@naru/storage-sink'
import type { WebHdfs } from './web-hdfs.ts'

/** Stages files under a temporary name, and publishes them with an atomic rename. */
export class HdfsStore implements FileStore {
  readonly partBytes = 8 << 20
  readonly #hdfs: WebHdfs
  readonly #random: Random

  constructor(hdfs: WebHdfs, random: Random) {
    this.#hdfs = hdfs
    this.#random = random
  }

  async upload(_: string, stagingPath: string): Promise<Upload> {
    let exists = false
    return {
      write: async (part) => {
        await this.#write(exists ? 'APPEND' : 'CREATE', stagingPath, part)
        exists = true
      },
      handle: () => stagingPath,
      abort: () => this.delete(stagingPath),
    }
  }

  async publish({ path, handle }: StagedFile): Promise<boolean> {
    await this.#hdfs.request('MKDIRS', dirname(path))
    // A file of that name can exist only after the commit log was reset.
    const parameters = { destination: this.#hdfs.absolute(path), renameoptions: 'OVERWRITE' }
    const result =
      (await this.#hdfs.request('RENAME', handle, parameters)) ??
      (await this.#hdfs.request('GETFILESTATUS', path))
    return result !== undefined
  }

  async createIfAbsent(path: string, content: Buffer): Promise<boolean> {
    // A file is visible while it is written. A rename is atomic, and fails if the target exists.
    const temporary = `${path}.${randomId(this.#random)}.tmp`
    await this.#write('CREATE', temporary, content)
    const destination = this.#hdfs.absolute(path)
    const response = await this.#hdfs.request('RENAME', temporary, { destination })
    return response !== undefined && JSON.parse(response.toString()).boolean === true
  }

  read(path: string): Promise<Buffer | undefined> {
    return this.#hdfs.request('OPEN', path)
  }

  async list(directory: string): Promise<string[]> {
    const response = await this.#hdfs.request('LISTSTATUS', directory)
    if (response === undefined) return []
    const statuses: { pathSuffix: string }[] = JSON.parse(response.toString()).FileStatuses
      .FileStatus
    return statuses.map((status) => status.pathSuffix)
  }

  async delete(path: string): Promise<void> {
    await this.#hdfs.request('DELETE', path)
  }

  async #write(op: 'CREATE' | 'APPEND', path: string, content: Buffer): Promise<void> {
    if ((await this.#hdfs.request(op, path, {}, content)) === undefined)
      throw new RetriableError(`Another task has deleted ${this.#hdfs.absolute(path)}`)
  }
}
