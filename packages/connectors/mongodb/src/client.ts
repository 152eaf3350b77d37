import { readFile } from 'node:fs/promises'
import {
  type ConfigProblem,
  ConnectError,
  RetriableError,
  type TaskContext,
} from '@naru/connect-api'
import { keyStoreKeys, loadKeyStores } from '@naru/connect-api/internal'
import { trustOptions } from '@naru/platform/trust'
import {
  MongoClient,
  type MongoClientOptions,
  MongoError,
  MongoNetworkError,
  MongoOperationTimeoutError,
  MongoServerSelectionError,
} from 'mongodb'

/** The key and trust stores, with the names that a Java connector has for them as aliases. */
export function storeKeys(prefix: string, passwordSuffix: string) {
  const keys = keyStoreKeys(prefix)
  const alias = <Name extends keyof typeof keys>(name: Name, javaName: string) => ({
    ...keys[name],
    aliases: [`${prefix}ssl.${javaName}`],
  })
  return {
    ...keys,
    'ssl.truststore.location': alias('ssl.truststore.location', 'truststore'),
    'ssl.truststore.password': alias('ssl.truststore.password', `truststore${passwordSuffix}`),
    'ssl.keystore.location': alias('ssl.keystore.location', 'keystore'),
    'ssl.keystore.password': alias('ssl.keystore.password', `keystore${passwordSuffix}`),
    'ssl.key.password': alias('ssl.key.password', `key${passwordSuffix}`),
  }
}

export const connectionKeys = {
  'connection.uri': {
    type: 'password',
    documentation:
      "The connection string, with credentials and options. Files that it names, such as `tlsCAFile`, must be inside the worker's `file.allowed.paths`.",
  },
  ...storeKeys('connection.', 'Password'),
} as const

/** The options of a connection string that make the driver read a local file. */
const fileOptions = ['tlsCAFile', 'tlsCertificateKeyFile', 'tlsCRLFile']
const fileOption = new RegExp(`^(${fileOptions.join('|')})$`, 'i')
/** The allowed mechanisms. Any other uses the identity or token files of the worker's machine. */
const authMechanisms = /^(DEFAULT|SCRAM-SHA-(1|256)|PLAIN|MONGODB-X509)$/i

function optionsOf(uri: string): [string, string][] {
  return [
    ...new URLSearchParams(uri.includes('?') ? uri.slice(uri.indexOf('?') + 1).trimEnd() : ''),
  ]
}

/** Messages never quote the URI, which may hold a password. */
export function validateUri(uri: string, key = 'connection.uri'): ConfigProblem[] {
  if (!/^mongodb(\+srv)?:\/\/\S+$/.test(uri.trim())) {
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

/**
 * A key store or a trust store implies TLS. The client is closed when the task must stop, which
 * interrupts its operations.
 */
export async function connect(
  context: TaskContext<ReturnType<typeof storeKeys>>,
  uri: string,
  clientOptions: MongoClientOptions = {},
): Promise<MongoClient> {
  const { signal, resources, resolvePath } = context
  const stores = await loadKeyStores(context)
  const tls = { ...stores, ...((stores.ca ?? stores.key) !== undefined && { tls: true }) }
  const options = new URLSearchParams()
  for (const [name, value] of optionsOf(uri)) {
    const resolved = fileOption.test(name) ? await resolvePath(value) : value
    options.append(name, resolved)
    if (name.toLowerCase() === 'tlscafile' && stores.ca === undefined)
      Object.assign(tls, trustOptions(await readFile(resolved)))
  }
  const query = options.toString().replaceAll('+', '%20')
  const client = new MongoClient(
    // The URI is a config value of type `password`. Naru keeps the whitespace around such values,
    // but Kafka Connect trims it, so a config that was written for Kafka Connect may have some.
    uri.trim().replace(/\?.*/, () => `?${query}`),
    { ...clientOptions, ...tls },
  )
  const close = () => client.close().catch(() => {})
  signal.throwIfAborted()
  signal.addEventListener('abort', () => void close())
  resources.defer(close)
  // The driver holds an operation back, without any error, until it finds a server for it.
  client.on('topologyDescriptionChanged', ({ newDescription: topology }) => {
    const lacksPrimary =
      topology.type === 'ReplicaSetNoPrimary' && client.readPreference.mode === 'primary'
    const outage = topology.hasDataBearingServers ? undefined : topology.error?.message
    const reason = outage ?? (lacksPrimary ? 'the replica set has no primary' : undefined)
    context.reportRetry?.(client, reason && new Error(`MongoDB is unavailable: ${reason}`))
  })
  client.on('topologyClosed', () => context.reportRetry?.(client, undefined))
  return client.connect()
}

/** Elections, shutdowns, timeouts, and cursors that did not survive them. */
const transientCodes = new Set([
  6, 7, 43, 50, 63, 64, 89, 91, 133, 134, 136, 150, 175, 189, 234, 237, 262, 9001, 10107, 11600,
  11601, 11602, 13388, 13435, 13436,
])

/** The code of `ChangeStreamHistoryLost`. */
export const historyLost = 286

export const historyHint =
  'The topics no longer match the database. Stop the connector, delete its topics and the copies ' +
  'of them, reset its offsets, and resume it with a copy of the existing documents'

const explanations = new Map<number, readonly [summary: string, hint: string]>([
  [
    18,
    [
      'MongoDB rejected the credentials',
      'Check the user, password and authSource of the connection',
    ],
  ],
  [
    13,
    [
      'The MongoDB user lacks a privilege',
      'Grant the role read to a source, or readWrite to a sink',
    ],
  ],
  [
    historyLost,
    [
      "The stored position is no longer in MongoDB's oplog",
      `${historyHint}. A larger oplog tolerates a longer outage`,
    ],
  ],
  [
    280,
    [
      'MongoDB cannot continue the change stream',
      `If the pipeline changes _id, fix it. Otherwise: ${historyHint}`,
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
    ['A change event exceeds 16 MiB', 'Remove large fields with a $project stage in the pipeline'],
  ],
])

export function toConnectError(cause: unknown): unknown {
  if (!(cause instanceof MongoError)) return cause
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
    hint: 'Check that the hosts of the connection string are reachable, and that there is a primary',
  })
}
