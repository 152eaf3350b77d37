/**
 * An in-memory file system with realistic failure modes: a power loss drops unsynced data (whole
 * writes or single sectors) and directory entries, operations complete out of order, and a fault
 * can be injected into any operation.
 */
import { type DirectFile, type File, type FileSystem, FileSystemError } from '@naru/base'
import type { SeededRandom } from './seeded-random.ts'
import type { SimulatedClock } from './simulated-clock.ts'
import type { SimulatedDevice } from './simulated-device.ts'
import { SimulatedDirectory, type SimulatedNode } from './simulated-directory.ts'
import { SimulatedFile } from './simulated-file.ts'

/** Returns an errno name to make an operation fail. */
export type Fault = (operation: string, path: string) => string | undefined
/**
 * Returns the additional duration of an operation in milliseconds. A durable one, which is a sync
 * or a direct write, cannot be served by the page cache.
 */
export type Delay = (operation: string, path: string, isDurable: boolean) => number

/** The clock of the process that uses the disk. Cleared when the process dies. */
export type DiskClock = Pick<SimulatedClock, 'now' | 'setTimer' | 'clear'>

interface ExecuteOptions {
  readonly onFault?: () => void
  readonly isDurable?: boolean
  readonly deviceMs?: number | undefined
}

const maxRecentWrites = 4

export class SimulatedDisk implements FileSystem {
  readonly #clock: DiskClock
  readonly #random: SeededRandom
  readonly #root: SimulatedDirectory
  /** Incremented at each crash, so that the crashed process's operations never complete. */
  #incarnation = 0
  readonly #directWrites = new Set<{ file: SimulatedFile; position: number; bytes: Buffer }>()
  fault: Fault = () => undefined
  /** The operations that failed from injected faults since the last crash. */
  failures: string[] = []
  delay: Delay = () => 0
  /** Caps the bandwidth and the IOPS. Several disks may share one device. */
  device: SimulatedDevice | undefined
  /** What `diskSpace` reports, instead of ample space. Writes fail only through `fault`. */
  usableBytes: number | undefined
  /** Called after each successful operation. */
  onOperation: (operation: string, path: string) => void = () => {}
  /** The most recent direct writes, oldest first. */
  readonly recentWrites: { path: string; position: number; lengthBytes: number }[] = []

  /** With `foldsCase`, names that differ in case or Unicode form denote one entry, as on macOS. */
  constructor(clock: DiskClock, random: SeededRandom, { foldsCase = false } = {}) {
    this.#root = new SimulatedDirectory({ foldsCase })
    this.#clock = clock
    this.#random = random
  }

  /** Simulates a process crash. Buffered writes survive in the page cache. */
  crash(): void {
    // An in-flight direct write may be lost, reach only the drive cache, or become durable.
    for (const { file, position, bytes } of this.#directWrites) {
      const outcome = this.#random.pick(['lost', 'lost', 'cached', 'durable'])
      if (outcome === 'cached') file.write(position, bytes)
      if (outcome === 'durable') file.writeDurably(position, bytes)
    }
    this.#endProcess()
  }

  losePower(): void {
    for (const { file, position, bytes } of this.#directWrites) {
      file.tear(position, bytes, this.#random)
    }
    this.#endProcess()
    this.#root.losePower(this.#random)
  }

  /** Returns the file at a path, for inspection or corruption. */
  file(path: string): SimulatedFile | undefined {
    const node = this.#find(path)
    return node?.kind === 'file' ? node : undefined
  }

  /** Simulates data loss by durably removing a file or directory. */
  lose(path: string): void {
    const parent = this.#parent(path)
    parent.change((names) => names.delete(nameOf(path)))
    parent.sync()
  }

  /** Durably creates a file and its parent directories, without taking virtual time. */
  install(path: string, content: string | Buffer): SimulatedFile {
    const directory = this.#installDirectory(path.slice(0, path.lastIndexOf('/')))
    const file = new SimulatedFile()
    file.write(0, Buffer.from(content))
    file.sync()
    directory.change((names) => names.set(nameOf(path), file))
    directory.sync()
    return file
  }

  /**
   * Durably copies what the page cache shows to an empty disk. A snapshot of the volume keeps the
   * file ids, and a copy of the files does not.
   */
  copyTo(target: SimulatedDisk, { isSnapshot }: { isSnapshot: boolean }): void {
    for (const [path, node] of this.#nodes()) {
      if (node.kind === 'directory') target.#installDirectory(path)
      else {
        const file = target.install(path, node.cached)
        file.modifiedMs = node.modifiedMs
        if (isSnapshot) file.id = node.id
      }
    }
  }

  /** The paths of all files. */
  paths(): string[] {
    return [...this.#nodes()].filter(([, { kind }]) => kind === 'file').map(([path]) => path)
  }

  async open(path: string, mode: 'read' | 'update' | 'write' | 'create'): Promise<File> {
    const handle = await this.#execute('open', path, () => {
      const existing = this.#find(path)
      const mustExist = mode === 'read' || mode === 'update'
      if (existing === undefined && mustExist) throw failure('ENOENT', 'open', path)
      if (existing !== undefined && mode === 'create') throw failure('EEXIST', 'open', path)
      if (existing?.kind === 'directory') throw failure('EISDIR', 'open', path)
      const file = existing ?? new SimulatedFile()
      if (existing === undefined)
        this.#parent(path).change((names) => names.set(nameOf(path), file))
      return this.#createHandle(path, file)
    })
    // The file may be renamed or removed before the process continues.
    await this.#execute('opened', path, () => {})
    return handle
  }

  openDirect(path: string): Promise<DirectFile> {
    return this.#execute('open', path, () => {
      const file = this.#existing(path)
      return {
        write: (buffer, position) => this.#writeDirect(path, file, { buffer, position }),
        close: async () => {},
      }
    })
  }

  list(directory: string): Promise<string[]> {
    return this.#execute('list', directory, () => [...this.#directory(directory).names.keys()])
  }

  makeDirectory(path: string, { requiresParent = false } = {}): Promise<void> {
    return this.#execute('make directory', path, () => {
      let directory = this.#root
      const parts = path.split('/').filter((part) => part !== '')
      for (const [index, name] of parts.entries()) {
        if (requiresParent && index < parts.length - 1 && !directory.names.has(name))
          throw new FileSystemError('ENOENT', 'make directory', path)
        const created = new SimulatedDirectory(directory)
        if (!directory.names.has(name)) directory.change((names) => names.set(name, created))
        directory = directory.names.get(name) as SimulatedDirectory
      }
    })
  }

  rename(from: string, to: string): Promise<void> {
    return this.#execute('rename', from, () => {
      const node = this.#find(from)
      if (node === undefined) throw failure('ENOENT', 'rename', from)
      // The rename is atomic.
      this.#parent(from).change((names) => {
        names.delete(nameOf(from))
        names.set(nameOf(to), node)
      })
    })
  }

  remove(path: string): Promise<void> {
    return this.#execute('remove', path, () => {
      if (this.#find(path) === undefined) return
      this.#parent(path).change((names) => names.delete(nameOf(path)))
    })
  }

  removeDirectoryIfEmpty(path: string): Promise<void> {
    return this.#execute('remove', path, () => {
      const node = this.#find(path)
      if (node?.kind !== 'directory' || node.names.size > 0) return
      this.#parent(path).change((names) => names.delete(nameOf(path)))
    })
  }

  syncDirectory(path: string): Promise<void> {
    return this.#execute('sync', path, () => this.#directory(path).sync(), {
      deviceMs: this.device?.transfer(0),
    })
  }

  stat(path: string): ReturnType<FileSystem['stat']> {
    return this.#execute('stat', path, () => {
      const node = this.#find(path)
      if (node === undefined) return undefined
      const isDirectory = node.kind === 'directory'
      const sizeBytes = node.kind === 'file' ? node.sizeBytes : 0
      return { sizeBytes, isDirectory, modifiedMs: isDirectory ? 0 : node.modifiedMs }
    })
  }

  setModifiedTime(path: string, modifiedMs: number): Promise<void> {
    return this.#execute('write', path, () => {
      this.#existing(path).modifiedMs = modifiedMs
    })
  }

  async lstat(path: string): ReturnType<FileSystem['lstat']> {
    const stat = await this.stat(path)
    if (stat === undefined) return undefined
    return {
      kind: stat.isDirectory ? 'directory' : 'file',
      sizeBytes: stat.sizeBytes,
      linkCount: 1,
    }
  }

  fileId(path: string): Promise<string> {
    return this.#execute('stat', path, () => {
      const file = this.#existing(path)
      file.id ??= this.#random.bytes(8).toString('hex')
      return file.id
    })
  }

  realPath(path: string): Promise<string> {
    return Promise.resolve(path)
  }

  isLocked(): Promise<boolean> {
    return Promise.resolve(false)
  }

  readFile(path: string): Promise<Buffer> {
    return this.#execute('read', path, () => Buffer.from(this.#existing(path).cached))
  }

  diskSpace(): Promise<{ totalBytes: number; usableBytes: number }> {
    return Promise.resolve({ totalBytes: 2 ** 40, usableBytes: this.usableBytes ?? 2 ** 39 })
  }

  *#nodes(path = '', directory = this.#root): Generator<readonly [string, SimulatedNode]> {
    for (const [name, node] of directory.names) {
      yield [`${path}/${name}`, node]
      if (node.kind === 'directory') yield* this.#nodes(`${path}/${name}`, node)
    }
  }

  #installDirectory(path: string): SimulatedDirectory {
    let directory = this.#root
    for (const name of path.split('/').slice(1)) {
      const child = directory.names.get(name) ?? new SimulatedDirectory(directory)
      directory.change((names) => names.set(name, child))
      directory.sync()
      directory = child as SimulatedDirectory
    }
    return directory
  }

  #endProcess(): void {
    this.#incarnation++
    this.#directWrites.clear()
    this.#clock.clear()
    this.failures = []
  }

  #createHandle(path: string, file: SimulatedFile): File {
    const readSync = (target: Uint8Array, position: number) => {
      this.#maybeInjectFault('read', path)
      return file.read(target, position)
    }
    const write = (buffers: readonly Uint8Array[], position: number) => {
      file.write(position, Buffer.concat(buffers))
      file.modifiedMs = this.#clock.now()
    }
    const writeSync = (buffers: readonly Uint8Array[], position: number) => {
      this.#maybeInjectFault('write', path)
      write(buffers, position)
    }
    return {
      readSync,
      writeSync,
      read: (target, position) =>
        this.#execute('read', path, () => file.read(target, position), {
          deviceMs: this.device?.read(file, position, target.length),
        }),
      write: (buffers, position) => {
        return this.#execute('write', path, () => write(buffers, position))
      },
      truncate: (size) => this.#execute('truncate', path, () => file.truncate(size)),
      datasync: () =>
        this.#execute('sync', path, () => file.sync(), {
          onFault: () => file.failSync(this.#random),
          deviceMs: this.device?.transfer(file.dirtyBytes),
        }),
      sizeBytes: () => this.#execute('stat', path, () => file.sizeBytes),
      close: async () => {},
    }
  }

  async #writeDirect(
    path: string,
    file: SimulatedFile,
    { buffer, position }: { buffer: Uint8Array; position: number },
  ): Promise<void> {
    const write = { file, position, bytes: Buffer.from(buffer) }
    this.#directWrites.add(write)
    this.recentWrites.push({ path, position, lengthBytes: buffer.length })
    if (this.recentWrites.length > maxRecentWrites) this.recentWrites.shift()
    const complete = () => {
      this.#directWrites.delete(write)
      file.writeDurably(position, write.bytes)
    }
    await this.#execute('write', path, complete, {
      isDurable: true,
      deviceMs: this.device?.transfer(buffer.length),
    })
  }

  /** After a delay, runs `effect`, or `onFault` if a fault is injected. A crash cancels both. */
  #execute<T>(
    operation: string,
    path: string,
    effect: () => T,
    { onFault = () => {}, isDurable = operation === 'sync', deviceMs = 0 }: ExecuteOptions = {},
  ): Promise<T> {
    const incarnation = this.#incarnation
    return new Promise((resolve, reject) => {
      const delayMs = this.#latencyMs() + deviceMs + this.delay(operation, path, isDurable)
      this.#clock.setTimer(delayMs, () => {
        if (incarnation !== this.#incarnation) return
        try {
          this.#maybeInjectFault(operation, path)
        } catch (error) {
          onFault()
          reject(error)
          return
        }
        try {
          resolve(effect())
          this.onOperation(operation, path)
        } catch (error) {
          reject(error)
        }
      })
    })
  }

  /** Most operations are fast, a few very slow. A device has its own timing. */
  #latencyMs(): number {
    if (this.device !== undefined) return this.#random.below(100) / 1_000
    const isSlow = this.#random.chance(0.03)
    const maxMs = isSlow ? this.#random.pick([20, 20, 20, 200]) : 1
    return (this.#random.below(100) / 100) * maxMs
  }

  #maybeInjectFault(operation: string, path: string): void {
    const code = this.fault(operation, path)
    if (code === undefined) return
    this.failures.push(`${code} on ${operation} of ${path}`)
    throw failure(code, operation, path)
  }

  #find(path: string): SimulatedNode | undefined {
    let node: SimulatedNode | undefined = this.#root
    for (const name of path.split('/').filter((part) => part !== '')) {
      if (node?.kind !== 'directory') return undefined
      node = node.names.get(name)
    }
    return node
  }

  #existing(path: string): SimulatedFile {
    const file = this.file(path)
    if (file === undefined) throw failure('ENOENT', 'open', path)
    return file
  }

  #directory(path: string): SimulatedDirectory {
    const node = this.#find(path)
    if (node?.kind !== 'directory') throw failure('ENOENT', 'open', path)
    return node
  }

  #parent(path: string): SimulatedDirectory {
    return this.#directory(path.slice(0, path.lastIndexOf('/')))
  }
}

function nameOf(path: string): string {
  return path.slice(path.lastIndexOf('/') + 1)
}

function failure(code: string, operation: string, path: string): FileSystemError {
  return new FileSystemError(code, operation, path)
}
