import { isSameVersion, type RemoteFiles } from './remote-files.ts'

/** FTP needs a new connection for each part, because it cannot inspect a file during a transfer. */
const partBytes = 16 << 20

/**
 * Reads a file in parts, and ends early at a part during which the file has changed. A download of
 * a file that is overwritten in place would otherwise join the bytes of two versions. With
 * `mayGrow`, a change is harmless if a second download has the part and the chunk before it.
 */
export async function* unchangedChunks(
  remote: RemoteFiles,
  path: string,
  start: number,
  mayGrow: boolean,
): AsyncGenerator<Buffer> {
  const version = await remote.stat(path)
  let previous: Buffer[] = []
  for (let position = start; ;) {
    const chunks = await readPart(remote, path, position, partBytes)
    const length = lengthOf(chunks)
    if (version !== undefined && !isSameVersion(await remote.stat(path), version)) {
      if (!mayGrow) return
      const bytes = Buffer.concat([...previous, ...chunks])
      // Reading on to the end of the file keeps FTP's connection.
      const again = await readPart(
        remote,
        path,
        position - lengthOf(previous),
        Math.max(bytes.length, partBytes),
      )
      if (!Buffer.concat(again).subarray(0, bytes.length).equals(bytes)) return
    }
    yield* chunks
    if (length < partBytes) return
    position += length
    previous = chunks.slice(-1)
  }
}

/** Reads at least `length` bytes, or to the end of the file. */
async function readPart(
  remote: RemoteFiles,
  path: string,
  position: number,
  length: number,
): Promise<Buffer[]> {
  const chunks: Buffer[] = []
  let total = 0
  for await (const chunk of remote.read(path, position)) {
    chunks.push(chunk)
    total += chunk.length
    if (total >= length) break
  }
  return chunks
}

function lengthOf(chunks: readonly Buffer[]): number {
  return chunks.reduce((sum, { length }) => sum + length, 0)
}
