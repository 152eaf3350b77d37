export interface FileVersion {
  readonly size: number
  /** Epoch milliseconds on the server's clock, usually of whole seconds. */
  readonly modifiedAt: number
}

export interface RemoteFile extends FileVersion {
  readonly name: string
}

/** A connection to a file server. Calls must not overlap. They throw `ConnectError`. */
export interface RemoteFiles extends Disposable {
  /** The regular files of a directory whose names are accepted. */
  list(directory: string, accepts: (name: string) => boolean): Promise<RemoteFile[]>
  /** Undefined if the file does not exist. */
  stat(path: string): Promise<FileVersion | undefined>
  read(path: string, position: number): AsyncIterable<Buffer>
  rename(from: string, to: string): Promise<void>
  delete(path: string): Promise<void>
}

export function isSameVersion(a: FileVersion | null | undefined, b: FileVersion): boolean {
  return a?.size === b.size && a.modifiedAt === b.modifiedAt
}

export const pathHint =
  "Check input.path, finished.path and error.path, and the user's permissions."
export const timeoutMs = 60_000
