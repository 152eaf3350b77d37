import { readProperties } from '@naru/cli-kit'
import { bootstrapOf, clientConfig, warnOfError } from '@naru/cli-kit/client'
import { Client, Cluster, parseAddresses, resolveOptions } from '@naru/client/internal'
import { keepAlive } from '@naru/platform'
import { parseInteger } from './tool-arguments.ts'

/** The options with which a tool finds the cluster. */
export const connectionOptions = { 'bootstrap-server': 'value', 'command-config': 'value' } as const

/** Kafka's `default.api.timeout.ms`. */
const defaultTimeoutMs = 60_000

export interface Target {
  /** `host:port` entries. As in Kafka, each may begin with a listener name. */
  readonly bootstrap: string
  /** A file of client properties. */
  readonly configFile: string | undefined
  /** Replaces `default.api.timeout.ms`. */
  readonly timeoutMs?: number | undefined
}

export function targetOf(args: {
  required(name: 'bootstrap-server'): string
  optional(name: 'command-config'): string | undefined
}): Target {
  return {
    bootstrap: args.required('bootstrap-server'),
    configFile: args.optional('command-config'),
  }
}

/**
 * Runs `action` once a broker responds. Like Kafka's tools, waits until the timeout for a broker
 * that is still starting: many init containers rely on that instead of a health check.
 */
export async function withCluster(
  { bootstrap, configFile, timeoutMs }: Target,
  action: (client: Client, cluster: Cluster) => Promise<void>,
): Promise<void> {
  const settings = configFile === undefined ? [] : readProperties(configFile)
  const integer = (key: string) => {
    const setting = settings.findLast(({ name }) => name === key)
    return setting && parseInteger(key, setting.value)
  }
  const { text } = bootstrapOf({ bootstrap, commandConfig: configFile })
  const addresses = parseAddresses(text.replace(/[\w-]+:\/\//g, ''), 9092)
  const cluster = new Cluster(
    resolveOptions(addresses, {
      ...clientConfig({ commandConfig: configFile, profile: undefined }).security(),
      clientId: settings.findLast(({ name }) => name === 'client.id')?.value ?? 'naru-kafka-tool',
      onError: warnOfError,
      requestTimeoutMs: integer('request.timeout.ms') ?? (timeoutMs || 30_000),
      retryTimeoutMs: timeoutMs ?? integer('default.api.timeout.ms') ?? defaultTimeoutMs,
    }),
  )
  using _ = keepAlive()
  await using client = new Client(cluster)
  await cluster.retry(() => cluster.metadata([]))
  await action(client, cluster)
}
