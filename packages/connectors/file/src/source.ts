import { isUtf8 } from 'node:buffer'
import { constants, type FileHandle, open, stat } from 'node:fs/promises'
import { ConnectError, DataError, defineSource, RetriableError, sleep } from '@naru/connect-api'
import { checksumOf, isIntact, maxCheckedBytes, resumePlace, startOfFile } from './place.ts'

const stringSchema = { type: 'string' } as const
const nullKey = { schema: null, value: null }
const newline = 0x0a

export const fileSource = defineSource({
  name: 'FileStreamSource',
  aliases: ['org.apache.kafka.connect.file.FileStreamSourceConnector'],
  maxTasks: 1,
  keys: {
    file: {
      type: 'string',
      documentation: 'The UTF-8 text file to follow. It need not exist yet.',
    },
    topic: { type: 'string', documentation: 'The topic that receives one record per line.' },
    'batch.size': {
      type: 'int',
      default: '2000',
      min: 1,
      documentation: 'Maximum lines per batch.',
    },
    'max.line.bytes': {
      type: 'int',
      default: '1MiB',
      min: 1,
      max: 64 << 20,
      documentation: 'A longer line fails the task.',
    },
    'poll.interval.ms': {
      type: 'int',
      default: '200',
      min: 1,
      documentation: 'How often to check for new lines at the end of the file.',
    },
  },
  supportsExactlyOnce: () => true,

  async *read({ config, clock, logger, signal, offset, resolvePath, reportError, reportDropped }) {
    const partition = { filename: config.file }
    const maxLength = config['max.line.bytes'] + 1
    const buffer = Buffer.allocUnsafe(maxCheckedBytes + maxLength)
    let stored = await offset(partition)
    while (!signal.aborted) {
      const path = await resolvePath(config.file)
      await using file = await openIfExists(path)
      if (file === undefined) {
        await sleep(clock, config['poll.interval.ms'], signal)
        continue
      }
      const stats = await file.stat({ bigint: true })
      if (!stats.isFile()) throw new ConnectError(`${config.file} is not a regular file`)
      const inode = stats.ino
      let place = resumePlace(stored, inode)
      for (let isRotated = false; !signal.aborted;) {
        // One read has the new lines and the bytes before them, which show an overwritten file.
        const checked = Math.min(place.position, maxCheckedBytes)
        const start = place.position - checked
        const { bytesRead } = await file.read(buffer, 0, checked + maxLength, start)
        if (!isIntact(place, buffer.subarray(0, Math.min(checked, bytesRead)))) {
          logger.warn('file-replaced', { path: config.file, position: place.position })
          place = startOfFile
          continue
        }
        const text = buffer.subarray(checked, bytesRead)
        const end = text.lastIndexOf(newline) + 1
        if (end === 0 && text.length === maxLength) throw lineTooLong(config.file, place.position)
        place = { ...place, checksum: place.checksum ?? checksumOf(buffer.subarray(0, checked)) }
        for (const { lines, bytes } of splitLines(text.subarray(0, end), config['batch.size'])) {
          if (lines.length === 0) {
            reportError(
              new DataError(`The line at byte ${place.position} of ${config.file} is not UTF-8`),
            )
          }
          const position = place.position + bytes
          const checksum = checksumOf(buffer.subarray(0, position - start))
          place = { position, checksum }
          stored = { position, inode, checksum }
          yield {
            records: lines.map((value) => ({
              topic: config.topic,
              key: nullKey,
              value: { schema: stringSchema, value },
            })),
            offsets: [{ partition, offset: stored }],
          }
        }
        if (end > 0) continue
        // A rotated file is read to its end once more before its successor is opened.
        if (isRotated) {
          const subject = `the line at byte ${place.position} of ${config.file}`
          if (text.length > 0) reportDropped(subject, 'unfinished when the file was rotated')
          break
        }
        await sleep(clock, config['poll.interval.ms'], signal)
        isRotated = (await inodeOf(path)) !== inode
      }
      // The successor of a deleted file can have the same inode.
      stored = undefined
    }
  },
})

/** `text` must end with a newline. A line that is not UTF-8 becomes a batch without lines. */
function* splitLines(
  text: Buffer,
  maxLines: number,
): Generator<{ lines: string[]; bytes: number }> {
  const isValid = isUtf8(text)
  for (let start = 0; start < text.length;) {
    const first = start
    const lines: string[] = []
    while (start < text.length && lines.length < maxLines) {
      const end = text.indexOf(newline, start)
      if (!isValid && !isUtf8(text.subarray(start, end))) {
        if (lines.length === 0) start = end + 1
        break
      }
      lines.push(text.toString('utf8', start, text[end - 1] === 0x0d ? end - 1 : end))
      start = end + 1
    }
    yield { lines, bytes: start - first }
  }
}

async function openIfExists(path: string): Promise<FileHandle | undefined> {
  // Without O_NONBLOCK, a named pipe would block a thread until it has a writer.
  const flags = constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK
  return open(path, flags).catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return undefined
    throw new ConnectError(`Cannot read ${path}: ${error.message}`, {
      hint: 'Check that the user of the worker may read the file',
    })
  })
}

/** Undefined if the file does not exist. */
async function inodeOf(path: string): Promise<bigint | undefined> {
  try {
    return (await stat(path, { bigint: true })).ino
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined
    throw new RetriableError(`Cannot read ${path}: ${(error as Error).message}`)
  }
}

function lineTooLong(file: string, position: number): ConnectError {
  return new ConnectError(`The line at byte ${position} of ${file} exceeds max.line.bytes`, {
    hint: 'Raise max.line.bytes, or alter the offset of the connector to skip the line',
  })
}
