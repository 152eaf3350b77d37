import { dirname, join } from 'node:path'
import { brokerVariables, throughputFlags } from '@naru/runtime/v8-flags'
import { ForkedServer, type LaunchOptions } from '../processes/forked-server.ts'
import { RotatingLog } from '../processes/rotating-log.ts'
import type { BrokerSpec } from './broker-specs.ts'

/** IPC message that a forked broker sends to its launcher when ready. */
export interface ReadyMessage {
  readonly event: 'ready'
  readonly nodeId: number
  readonly clusterId: string
  readonly listeners: readonly { listener: string; host: string; port: number }[]
  readonly grpc?: { readonly host: string; readonly port: number }
  readonly quorum?: {
    readonly leaderId: number
    readonly leaderEpoch: number
    /** Node ids. */
    readonly voters: readonly number[]
  }
}

export interface ReadyBroker extends ReadyMessage {
  readonly pid: number
}

/** Created next to each broker's config file. */
export const logFileName = 'broker.log'

export interface BrokerLaunchOptions extends LaunchOptions {
  /** Flags for Node, if `executable` is another version. Defaults to `throughputFlags`. */
  readonly brokerFlags?: readonly string[] | undefined
}

export class LocalBroker extends ForkedServer<ReadyMessage, { nodeId: number }> {
  readonly nodeId: number

  constructor({ nodeId, file, settings }: BrokerSpec, options: BrokerLaunchOptions) {
    const args = ['start', '-c', file, ...settings.flatMap((setting) => ['--set', setting])]
    const output = new RotatingLog(join(dirname(file), logFileName))
    const execArgv = options.brokerFlags ?? throughputFlags
    const env = { ...brokerVariables, ...(options.env ?? process.env) }
    super({ args, execArgv, output }, { nodeId }, { ...options, env })
    this.nodeId = nodeId
  }
}
