import {
  type ConfigProblem,
  ConnectError,
  RetriableError,
  type TaskContext,
} from '@naru/connect-api'
import {
  MongoClient,
  MongoError,
  MongoNetworkError,
  MongoOperationTimeoutError,
  MongoServerSelectionError,
} from 'mongodb'

export const connectionKeys = {
  'connection.uri': {
    type: 'password',
    documentation:
      "The connection string, with credentials and options. Files that it names, such as `tlsCAFile`, must be inside the worker's `file.allowed.paths`.",
  },
} as const

/** The options of a connection string that make the driver read a local file. */
const fileOptions = ['tlsCAFile', 'tlsCertificateKeyFile', 'tlsCRLFile']
const fileOption = new RegExp(`^(${fileOptions.join('|')})$`, 'i')
/** The allowed mechanisms. Any other uses the identity or token files of the worker's machine. */
const authMechanisms = /^(DEFAULT|SCRAM-SHA-(1|256)|PLAIN|MONGODB-X509)$/i

function optionsOf(uri: string): [string, string][] {
  return [...new URLSearchParams(uri.includes('?') ? uri.slice(uri.indexOf('?') + 1) : '')]
}

/** Messages never quote the URI, which may hold a password. */
export function validateUri(uri: string): ConfigProblem[] {
  const key = 'connection.uri'
  if (!/^mongodb(\+srv)?:\/\/\S+$/.test(uri)) {
    return [{ key, message: `${key} must start with mongodb:// or mongodb+srv://` }]
  }
  return optionsOf(uri).flatMap(([name, value]) => {
    if (name.toLowerCase() === 'w' && value === '0') {
      return { key, message: `${key} must not have w=0, which does not confirm writes` }
    }
    if (name.toLowerCase() !== 'authmechanism' || authMechanisms.test(value)) return []
    return { key, message: `The authMechanism of ${key} must be SCRAM, PLAIN or X.509` }
  })
}

/** The client is closed when the task must stop, which interrupts its operations. */
export async function connect(context: TaskContext<typeof connectionKeys>): Promise<MongoClient> {
  const { config, signal, resources, resolvePath } = context
  const uri = config['connection.uri']
  const options = new URLSearchParams()
  for (const [name, value] of optionsOf(uri)) {
    options.append(name, fileOption.test(name) ? await resolvePath(value) : value)
  }
  const query = options.toString().replaceAll('+', '%20')
  const client = new MongoClient(uri.replace(/\?.*/, () => `?${query}`))
  const close = () => client.close().catch(() => {})
  signal.throwIfAborted()
  signal.addEventListener('abort', () => void close())
  resources.defer(close)
  return client.connect()
}

/** Elections, shutdowns, timeouts, and cursors that did not survive them. */
const transientCodes = new Set([
  6, 7, 43, 50, 63, 64, 89, 91, 133, 134, 136, 150, 175, 189, 234, 237, 262, 9001, 10107, 11600,
  11601, 11602, 13388, 13435, 13436,
])

const historyHint =
  'Changes were lost. Stop the connector, reset its offsets, and resume it with ' +
  'startup.mode=copy_existing. A larger oplog tolerates a longer outage'

const explanations = new Map<number, readonly [summary: string, hint: string]>([
  [
    18,
    [
      'MongoDB rejected the credentials',
      'Check the user, password and authSource in connection.uri',
    ],
  ],
  [
    13,
    [
      'The MongoDB user lacks a privilege',
      'Grant the role read to a source, or readWrite to a sink',
    ],
  ],
  [286, ["The stored position is no longer in MongoDB's oplog", historyHint]],
  [
    280,
    [
      'MongoDB cannot continue the change stream',
      `If pipeline changes _id, fix it. Otherwise: ${historyHint}`,
    ],
  ],
  [
    47,
    [
      'MongoDB has no image of a changed document',
      'Enable changeStreamPreAndPostImages on the collection, or use whenAvailable',
    ],
  ],
  [
    10334,
    ['A change event exceeds 16 MiB', 'Remove large fields with a $project stage in pipeline'],
  ],
])

export function toConnectError(cause: unknown): unknown {
  if (!(cause instanceof MongoError)) return cause
  // On a cursor that keeps BSON types, the code is an `Int32`.
  const code = Number(cause.code)
  const [summary, hint] = explanations.get(code) ?? []
  if (hint !== undefined) return new ConnectError(`${summary}: ${cause.message}`, { cause, hint })
  const isTransient =
    cause instanceof MongoNetworkError ||
    cause instanceof MongoServerSelectionError ||
    cause instanceof MongoOperationTimeoutError ||
    transientCodes.has(code) ||
    cause.hasErrorLabel('RetryableWriteError') ||
    cause.hasErrorLabel('ResumableChangeStreamError')
  if (!isTransient) return new ConnectError(`MongoDB request failed: ${cause.message}`, { cause })
  return new RetriableError(`MongoDB is unavailable: ${cause.message}`, {
    cause,
    hint: 'Check that the hosts in connection.uri are reachable, and that there is a primary',
  })
}
