/**
 * Snapshot files named `snapshot-INDEX-TERM`: a JSON header with the voters and the state's size
 * and CRC-32C, followed by the state. Files are written atomically (temporary file, fsync, rename,
 * directory fsync). The latest two are retained, because the older one may still be in transfer to
 * another replica.
 */
import { crc32c, type FileSystem, type Logger } from '@naru/base'
import { replaceFile } from '@naru/log'
import type { Snapshot } from '@naru/raft'

const retainedSnapshots = 2
const receivedName = 'snapshot.received'
const fileNamePattern = /^snapshot(-\d+-\d+(\.tmp)?|\.received)$/

interface Header {
  readonly voters: readonly string[]
  readonly sizeBytes: number
  readonly crc: number
  /** Covers the voters and the file's name. Absent in the baseline's files. */
  readonly identityCrc?: number
}

export class SnapshotFiles {
  readonly #fileSystem: FileSystem
  readonly #directory: string
  /** Newest first. */
  #snapshots: Snapshot[] = []

  private constructor(fileSystem: FileSystem, directory: string) {
    this.#fileSystem = fileSystem
    this.#directory = directory
  }

  /** Finds complete snapshots, removes partial ones and sets corrupt ones aside. */
  static async open(
    fileSystem: FileSystem,
    directory: string,
    logger: Logger,
  ): Promise<SnapshotFiles> {
    const files = new SnapshotFiles(fileSystem, directory)
    await fileSystem.makeDirectory(directory)
    for (const name of await fileSystem.list(directory)) {
      if (!fileNamePattern.test(name)) continue
      const match = /^snapshot-(\d+)-(\d+)$/.exec(name)
      const path = `${directory}/${name}`
      if (match === null) {
        await fileSystem.remove(path)
        continue
      }
      const [index, term] = [BigInt(match[1] as string), BigInt(match[2] as string)]
      const content = decode(await fileSystem.readFile(path), { index, term })
      if (content === undefined) {
        logger.warn('metadata-snapshot-damaged', { file: path })
        await fileSystem.rename(path, `${path}.damaged`)
        continue
      }
      files.#snapshots.push({ index, term, voters: content.header.voters })
    }
    files.#snapshots.sort((a, b) => (a.index > b.index ? -1 : 1))
    return files
  }

  get newest(): Snapshot | undefined {
    return this.#snapshots[0]
  }

  async save(snapshot: Snapshot, data: Buffer): Promise<void> {
    const { voters } = snapshot
    const header = JSON.stringify({
      voters,
      sizeBytes: data.length,
      crc: crc32c(data),
      identityCrc: identityCrcOf(snapshot),
    })
    const length = Buffer.alloc(4)
    length.writeUInt32BE(Buffer.byteLength(header))
    const path = this.#pathOf(snapshot)
    await replaceFile(this.#fileSystem, path, Buffer.concat([length, Buffer.from(header), data]))
    this.#snapshots = [snapshot, ...this.#snapshots.filter(({ index }) => index !== snapshot.index)]
    for (const old of this.#snapshots.splice(retainedSnapshots))
      await this.#fileSystem.remove(this.#pathOf(old))
  }

  /** The state in a snapshot. Undefined if the snapshot is missing or corrupt. */
  async load(index: bigint): Promise<Buffer | undefined> {
    const snapshot = this.#snapshots.find((candidate) => candidate.index === index)
    if (snapshot === undefined) return undefined
    return decode(await this.#fileSystem.readFile(this.#pathOf(snapshot)), snapshot)?.data
  }

  /** Reads a chunk of the raw file, including its header, for transfer. */
  async read(
    index: bigint,
    offset: number,
    maxBytes: number,
  ): Promise<{ data: Buffer; isLast: boolean } | undefined> {
    const snapshot = this.#snapshots.find((candidate) => candidate.index === index)
    if (snapshot === undefined) return undefined
    const file = await this.#fileSystem.open(this.#pathOf(snapshot), 'read')
    try {
      const size = await file.sizeBytes()
      const data = Buffer.allocUnsafe(Math.max(0, Math.min(maxBytes, size - offset)))
      await file.read(data, offset)
      return { data, isLast: offset + data.length >= size }
    } finally {
      await file.close()
    }
  }

  /** Stores a chunk received from another replica. */
  async receive(offset: number, data: Buffer): Promise<void> {
    const path = `${this.#directory}/${receivedName}`
    if (offset === 0) await this.#fileSystem.remove(path)
    const file = await this.#fileSystem.open(path, 'write')
    try {
      await file.write([data], offset)
    } finally {
      await file.close()
    }
  }

  /** Installs the received file if it is valid, and returns its state. */
  async finishReceived(snapshot: Snapshot): Promise<Buffer | undefined> {
    const path = `${this.#directory}/${receivedName}`
    const content = decode(await this.#fileSystem.readFile(path), snapshot)
    await this.#fileSystem.remove(path)
    if (content === undefined) return undefined
    await this.save(snapshot, content.data)
    return content.data
  }

  #pathOf({ index, term }: Snapshot): string {
    return `${this.#directory}/snapshot-${index}-${term}`
  }
}

function identityCrcOf({ index, term, voters }: Snapshot): number {
  return crc32c(Buffer.from(`${index} ${term} ${voters}`))
}

function decode(
  bytes: Buffer,
  { index, term }: Pick<Snapshot, 'index' | 'term'>,
): { header: Header; data: Buffer } | undefined {
  if (bytes.length < 4 || bytes.length < 4 + bytes.readUInt32BE(0)) return undefined
  const start = 4 + bytes.readUInt32BE(0)
  try {
    const header = JSON.parse(bytes.subarray(4, start).toString()) as Header
    const data = bytes.subarray(start)
    const identityCrc = identityCrcOf({ index, term, voters: header.voters })
    const isValid =
      identityCrc === (header.identityCrc ?? identityCrc) &&
      data.length === header.sizeBytes &&
      crc32c(data) === header.crc
    return isValid ? { header, data } : undefined
  } catch (error) {
    if (error instanceof SyntaxError) return undefined
    throw error
  }
}
