import { constants, type FileHandle, open, readdir } from 'node:fs/promises'
import { basename, dirname } from 'node:path'
import { ConnectError, defineSink, type SinkRecord } from '@naru/connect-api'
import { jsonWriter } from '@naru/data'

const { O_APPEND, O_CREAT, O_NOFOLLOW, O_NONBLOCK, O_RDWR } = constants
const newline = Buffer.from('\n')
const jsonOptions = { decimalFormat: 'numeric', replaceNullWithDefault: false } as const

export const fileSink = defineSink({
  name: 'FileStreamSink',
  aliases: ['org.apache.kafka.connect.file.FileStreamSinkConnector'],
  maxTasks: 1,
  keys: {
    file: {
      type: 'string',
      documentation: 'The file to which one line per record is appended. Its directory must exist.',
    },
  },

  async start({ config, resolvePath, resources }) {
    const file = resources.use(await openForAppend(await resolvePath(config.file)))
    await validateSpelling(config.file)
    await endLastLine(file)
    return {
      async put(records) {
        if (records.length > 0) await file.appendFile(Buffer.concat(records.flatMap(lineOf)))
      },
      async preCommit(consumed) {
        await file.datasync()
        return consumed
      },
    }
  },
})

function openForAppend(path: string): Promise<FileHandle> {
  return open(path, O_RDWR | O_APPEND | O_CREAT | O_NOFOLLOW | O_NONBLOCK).catch((error: Error) => {
    throw new ConnectError(`Cannot write ${path}: ${error.message}`, {
      hint: 'Check that the directory exists, and that the user of the worker may write to it',
    })
  })
}

/**
 * Where the file system folds case or Unicode forms, the sinks of `orders.txt` and `ORDERS.txt`
 * would mix their records in one file. Readers expect the configured name, so it cannot be escaped.
 * The check follows the open, so that it also catches two sinks that start together.
 */
async function validateSpelling(path: string): Promise<void> {
  const name = basename(path)
  // A directory may be writable without being readable.
  const entries = await readdir(dirname(path)).catch((): string[] => [])
  if (entries.includes(name)) return
  const fold = (text: string) => text.normalize().toUpperCase()
  const existing = entries.find((entry) => fold(entry) === fold(name))
  if (existing === undefined) return
  throw new ConnectError(`Cannot write ${path}: the file system takes it for ${existing}`, {
    hint: `Choose another name, or spell it ${existing} to append to that file`,
  })
}

/** A crash can leave a partial line, which must not corrupt the next one. */
async function endLastLine(file: FileHandle): Promise<void> {
  const { size } = await file.stat()
  if (size === 0) return
  const { buffer } = await file.read(Buffer.alloc(1), 0, 1, size - 1)
  if (buffer.toString() !== '\n') await file.appendFile('\n')
}

function lineOf({ value: { schema, value } }: SinkRecord): Buffer[] {
  if (Buffer.isBuffer(value)) return [value, newline]
  return [
    Buffer.from(typeof value === 'string' ? value : jsonWriter(schema, jsonOptions)(value)),
    newline,
  ]
}
