/**
 * What a sink needs from a store to write each record once. The sink uploads files invisibly,
 * commits them by creating a log entry that names them, and then publishes them (commit-log.ts).
 * Paths are relative and separated by slashes. Reads and listings must reflect every completed
 * write.
 */
export interface FileStore {
  /** The minimum size of each part of an upload, except the last. */
  readonly partBytes: number
  /**
   * Starts a file that stays invisible until it is published.
   * @param stagingPath A unique path that the store may use for the content until then.
   */
  upload(path: string, stagingPath: string): Promise<Upload>
  /**
   * Atomically makes a finished upload visible. Idempotent.
   * @returns false if neither the upload nor the file exists.
   */
  publish(file: StagedFile): Promise<boolean>
  /** Atomically creates a file with its content. Returns false if it exists. */
  createIfAbsent(path: string, content: Buffer): Promise<boolean>
  read(path: string): Promise<Buffer | undefined>
  /** The names of the files in a directory, which may not exist. */
  list(directory: string): Promise<string[]>
  /** Idempotent. */
  delete(path: string): Promise<void>
}

export interface Upload {
  write(part: Buffer): Promise<void>
  /** Identifies the parts written so far to `publish`, in any process. */
  handle(): string
  abort(): Promise<void>
}

export interface StagedFile {
  readonly path: string
  readonly handle: string
}
