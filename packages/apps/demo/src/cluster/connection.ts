import { clientConfig, warnOfError } from '@naru/cli-kit/client'
import {
  type Client,
  type ConnectOptions,
  connect,
  NaruError,
  type SecurityOptions,
} from '@naru/client'
import { retry, stallTimeoutMs } from '../wait.ts'

/** Holds no secrets, so it can be passed to a child process as an argument. */
export interface ClusterAccess {
  readonly bootstrap: string
  /** The path of the client properties, if the cluster needs any. */
  readonly commandConfig?: string | undefined
}

const clientOptions: ConnectOptions = {
  clientId: 'naru-demo',
  retryTimeoutMs: stallTimeoutMs,
  onError(error, origin) {
    // The demo causes failed requests on purpose, and its audit reports what they have cost.
    if (!NaruError.is(error)) warnOfError(error, origin)
  },
}

export function securityOf({ commandConfig }: ClusterAccess): SecurityOptions {
  return commandConfig === undefined ? {} : clientConfig({ commandConfig }).security()
}

/** Opens a client that outlasts the faults of a demo. */
export function connectTo(
  cluster: ClusterAccess,
  { signal, ...overrides }: { signal?: AbortSignal; requestTimeoutMs?: number } = {},
): Promise<Client> {
  const { bootstrap } = cluster
  const options = { ...securityOf(cluster), ...clientOptions, ...overrides }
  return retry(`a connection to ${bootstrap}`, () => connect(bootstrap, options), { signal })
}
