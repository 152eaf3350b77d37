/** The throwaway cluster behind `naru demo` and `@naru/testing`. */

import { dirname, join } from 'node:path'
import { assertBrokerPlatform } from '@naru/platform/broker-platform'
import { brokerExitFailure } from '../brokers/broker-exit.ts'
import { planBrokers, writeFiles } from '../brokers/broker-specs.ts'
import { logFileName } from '../brokers/local-broker.ts'
import { LocalCluster } from '../brokers/local-cluster.ts'
import { type Ports, portsOf } from '../ports/port-layout.ts'
import { leasePorts } from '../ports/port-lease.ts'
import { isolatedEnv } from '../processes/forked-server.ts'
import { type DevSecurity, prepareSecurity } from '../security/dev-security.ts'
import { createTemporaryDirectory } from './temporary-directory.ts'
import { TemporaryServices } from './temporary-services.ts'

export interface TemporaryClusterOptions {
  /** Path of the `naru` script. */
  readonly executable: string
  /** Flags for Node, if `executable` is another version. */
  readonly brokerFlags?: readonly string[]
  readonly brokers: number
  /** Ids of the brokers that are configured, but not started. They must not be voters. */
  readonly spareIds?: readonly number[]
  /** Returns a broker's config overrides, as `key=value`. */
  readonly settingsOf?: (nodeId: number, ports: Ports) => readonly string[]
  readonly startupTimeoutMs?: number
  /** Lets this process exit without disposing of the cluster, which then ends by itself. */
  readonly allowsExit?: boolean
  /** Enables TLS, SASL and ACLs. */
  readonly isSecure?: boolean
}

/** Addresses are `host:port` and do not change across restarts. */
export interface TemporaryBroker {
  readonly nodeId: number
  readonly kafka: string
  readonly grpc: string
  /** Serves the health probes. */
  readonly http: string
  /** Path of the broker's output, as JSON lines. */
  readonly logFile: string
}

export interface TemporaryCluster extends AsyncDisposable {
  readonly bootstrap: string
  readonly brokers: readonly TemporaryBroker[]
  readonly directory: string
  readonly control: LocalCluster
  readonly services: TemporaryServices
  readonly security: DevSecurity | undefined
}

/** Starts brokers on free ports, in a temporary directory. Disposal kills them and deletes it. */
export async function launchTemporaryCluster({
  executable,
  brokerFlags,
  brokers: count,
  spareIds = [],
  settingsOf = () => [],
  startupTimeoutMs = 60_000,
  allowsExit,
  isSecure = false,
}: TemporaryClusterOptions): Promise<TemporaryCluster> {
  assertBrokerPlatform()
  await using stack = new AsyncDisposableStack()
  const { basePort } = stack.use(await leasePorts(count))
  const { path: directory, reaperPipe } = stack.use(await createTemporaryDirectory('naru-cluster-'))
  const security = await prepareSecurity(directory, { isRequested: isSecure, isNew: true })
  const securitySettings = security?.brokerSettings
  const specs = planBrokers(directory, [], { count, port: basePort, securitySettings }).map(
    (spec) => ({
      ...spec,
      settings: [...spec.settings, ...settingsOf(spec.nodeId, portsOf(spec.nodeId, basePort))],
    }),
  )
  writeFiles(specs)
  const control = new LocalCluster(specs, {
    executable,
    brokerFlags,
    env: isolatedEnv(),
    reaperPipe,
    startupTimeoutMs,
    allowsExit,
    spareIds,
  })
  stack.defer(async () => {
    await control.stopAll(0)
  })
  const outcome = await control.started()
  if (outcome.state === 'exited') throw brokerExitFailure(outcome.exit)
  const brokers = specs.map(({ nodeId, file }) => {
    const { kafka, grpc, http } = portsOf(nodeId, basePort)
    return {
      nodeId,
      kafka: `localhost:${kafka}`,
      grpc: `localhost:${grpc}`,
      http: `localhost:${http}`,
      logFile: join(dirname(file), logFileName),
    }
  })
  const bootstrap = brokers.map(({ kafka }) => kafka).join(',')
  const env = { ...isolatedEnv(), NARU_PROFILE: '', NARU_COMMAND_CONFIG: security?.commandConfig }
  const launch = { executable, env, reaperPipe, startupTimeoutMs, allowsExit }
  const services = stack.use(new TemporaryServices(bootstrap, directory, launch))
  return Object.assign(stack.move(), { bootstrap, brokers, directory, control, services, security })
}
