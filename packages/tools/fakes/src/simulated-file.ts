/** The content of one file, in the page cache and on the disk. */
import { FileContent } from './file-content.ts'
import type { SeededRandom } from './seeded-random.ts'

const sectorBytes = 512

type Change =
  | { readonly kind: 'write'; readonly position: number; readonly bytes: Buffer }
  | { readonly kind: 'truncate'; readonly sizeBytes: number }

export class SimulatedFile {
  readonly kind = 'file'
  modifiedMs = 0
  /** Assigned on first use. */
  id: string | undefined
  #cached = new FileContent()
  readonly #durable = new FileContent()
  /** Changes since the last sync, in order. */
  #changes: Change[] = []

  /** The content visible to reads. */
  get cached(): Buffer {
    return this.#cached.bytes
  }

  get sizeBytes(): number {
    return this.#cached.sizeBytes
  }

  /** The bytes that the next sync writes. */
  get dirtyBytes(): number {
    let bytes = 0
    for (const change of this.#changes) if (change.kind === 'write') bytes += change.bytes.length
    return bytes
  }

  /** Returns the number of bytes read. */
  read(target: Uint8Array, position: number): number {
    return this.#cached.read(target, position)
  }

  write(position: number, bytes: Buffer): void {
    this.#cached.write(position, bytes)
    this.#changes.push({ kind: 'write', position, bytes: Buffer.from(bytes) })
  }

  truncate(sizeBytes: number): void {
    this.#cached.truncate(sizeBytes)
    this.#changes.push({ kind: 'truncate', sizeBytes })
  }

  /** A direct write, which bypasses the page cache and also makes earlier writes durable. */
  writeDurably(position: number, bytes: Buffer): void {
    this.sync()
    this.#cached.write(position, bytes)
    this.#durable.write(position, bytes)
  }

  /** A direct write torn by a power loss: a random subset of its sectors is persisted. */
  tear(position: number, bytes: Buffer, random: SeededRandom): void {
    for (let offset = 0; offset < bytes.length; offset += sectorBytes) {
      if (random.chance(0.5))
        this.writeDurably(position + offset, bytes.subarray(offset, offset + sectorBytes))
    }
  }

  sync(): void {
    for (const change of this.#changes) apply(this.#durable, change)
    this.#changes = []
  }

  /**
   * A failed sync. The kernel treats the data as written: it can be read, but no later sync writes
   * it.
   */
  failSync(random: SeededRandom): void {
    for (const change of this.#changes) if (random.chance(0.5)) apply(this.#durable, change)
    this.#changes = []
  }

  /** Keeps a random subset of the unsynced changes; individual writes may be torn. */
  losePower(random: SeededRandom): void {
    const persistMode = random.pick(['nothing', 'everything', 'parts', 'parts'])
    for (const change of this.#changes) {
      const outcome =
        persistMode === 'parts' ? random.pick(['nothing', 'everything', 'torn']) : persistMode
      if (outcome === 'nothing') continue
      if (outcome === 'torn' && change.kind === 'write') tearWrite(this.#durable, change, random)
      else apply(this.#durable, change)
    }
    this.#cached = new FileContent(this.#durable.bytes)
    this.#changes = []
  }

  /** Corrupts the file by flipping one bit. */
  flipBit(position: number, bit = 4): void {
    for (const { bytes } of [this.#cached, this.#durable]) {
      if (position < bytes.length) bytes[position] = (bytes[position] as number) ^ (1 << bit)
    }
  }

  /** Corrupts the file by dropping everything after `sizeBytes`. */
  truncateDurably(sizeBytes: number): void {
    for (const content of [this.#cached, this.#durable]) {
      content.truncate(Math.min(sizeBytes, content.sizeBytes))
    }
  }
}

function apply(content: FileContent, change: Change): void {
  if (change.kind === 'write') content.write(change.position, change.bytes)
  else content.truncate(change.sizeBytes)
}

function tearWrite(
  content: FileContent,
  { position, bytes }: { position: number; bytes: Buffer },
  random: SeededRandom,
): void {
  const end = position + bytes.length
  for (let offset = position; offset < end;) {
    const next = Math.min(end, (Math.floor(offset / sectorBytes) + 1) * sectorBytes)
    if (random.chance(0.6))
      content.write(offset, bytes.subarray(offset - position, next - position))
    offset = next
  }
}
