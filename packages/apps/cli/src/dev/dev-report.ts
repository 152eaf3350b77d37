/** The output of `naru dev`: text, or a line of JSON for each event. */

import { join } from 'node:path'
import { isInteractiveTerminal, styled, successLine, warn } from '@naru/cli-kit'
import type { ReadyService } from '@naru/launcher'
import {
  type BrokerExit,
  clientCommands,
  defaultPort,
  describeExit,
  errorOutput,
  logFileName,
  type ProcessExit,
  type ReadyBroker,
  securityFiles,
} from '@naru/launcher'
import { version } from '../version.ts'

export interface DevReport {
  /** Whether key bindings are available. */
  readonly isInteractive: boolean
  onStarting(): void
  /** Also called after a restart. */
  onBrokerReady(ready: ReadyBroker, readyMs: number): void
  /** `nodes` includes the dedicated controllers, which have no listeners. */
  onClusterReady(
    nodes: readonly ReadyBroker[],
    readyMs: number,
    services: readonly ReadyService[],
  ): void
  /** Called with the brokers that are slow to start. */
  onSlowStartup(nodeIds: readonly number[]): void
  /** `running` is the number of brokers still running. */
  onBrokerExit(exit: BrokerExit, running: number): void
  onControllerExit(exit: BrokerExit): void
  onServiceExit(name: string, exit: ProcessExit): void
  onStopped(): void
}

export const keysText = 'Press t top · e events · k kill a broker · r restart it · q quit'

export function textReport(directory: string, securityDirectory?: string): DevReport {
  const isInteractive = isInteractiveTerminal()
  let areReady = false
  return {
    isInteractive,
    onStarting() {
      console.log(`naru ${version} · Node ${process.versions.node} · data in ${directory}`)
      console.log(`logs in ${logFile(directory, '*')}\n`)
    },
    onBrokerReady({ nodeId }) {
      if (areReady) process.stdout.write(successLine(`broker ${nodeId} is ready again`))
    },
    onClusterReady(nodes, readyMs, services) {
      areReady = true
      console.log(readyText(nodes, readyMs, services, securityDirectory))
      console.log(isInteractive ? keysText : 'Press Ctrl-C to stop; data is preserved.')
    },
    onSlowStartup(nodeIds) {
      const subject =
        nodeIds.length === 1 ? `broker ${nodeIds} is` : `brokers ${nodeIds.join(', ')} are`
      warn(`${subject} not ready yet; press Ctrl-C to stop`)
    },
    onBrokerExit(exit, running) {
      // During startup, or once no broker runs, `naru dev` exits too and reports the cause itself.
      if (!areReady || running === 0) return
      if (exit.signal === 'SIGKILL' || exit.code === 0) {
        const outcome = exit.code === 0 ? 'has stopped' : 'was killed'
        warn(`broker ${exit.nodeId} ${outcome}; other brokers are still running`)
        return
      }
      warn(
        `broker ${exit.nodeId} exited ${describeExit(exit)}; other brokers are still running. Last output:`,
      )
      process.stderr.write(`${indented(errorOutput(exit))}\n`)
    },
    onControllerExit(exit) {
      if (areReady) warn(`controller ${exit.nodeId} exited ${describeExit(exit)}`)
    },
    onServiceExit(name, exit) {
      warn(
        exit.code === 0
          ? `${name} has stopped`
          : `${name} exited ${describeExit(exit)}; restarting it`,
      )
    },
    onStopped() {
      console.log('\nstopped; data is preserved')
    },
  }
}

export function jsonReport(directory: string, securityDirectory?: string): DevReport {
  const print = (event: object) => console.log(JSON.stringify(event))
  return {
    isInteractive: false,
    onStarting() {},
    onBrokerReady(ready, readyMs) {
      print({
        ...ready,
        bootstrap: bootstrapOf(ready),
        directory,
        logFile: logFile(directory, ready.nodeId),
        readyMs: Math.round(readyMs),
      })
    },
    onClusterReady(nodes, readyMs, services) {
      const { brokers, controllers } = byRole(nodes)
      print({
        event: 'cluster-ready',
        brokers: brokers.map(({ nodeId }) => nodeId),
        ...(controllers.length > 0 && { controllers: controllers.map(({ nodeId }) => nodeId) }),
        bootstrap: brokers.map(bootstrapOf).join(','),
        quorum: newestQuorum(brokers),
        ...(services.length > 0 && { services }),
        ...(securityDirectory && {
          // Only the directory of a service has a password file.
          security: { ...securityFiles(securityDirectory), password: undefined },
        }),
        directory,
        readyMs: Math.round(readyMs),
      })
    },
    onSlowStartup(brokers) {
      print({ event: 'overdue', brokers })
    },
    onBrokerExit(exit) {
      print({ event: 'exited', ...exit })
    },
    onControllerExit(exit) {
      print({ event: 'controller-exited', ...exit })
    },
    onServiceExit(name, exit) {
      print({ event: 'service-exited', name, ...exit })
    },
    onStopped() {
      print({ event: 'stopped' })
    },
  }
}

/** Formats the banner shown once all brokers are ready. */
export function readyText(
  nodes: readonly ReadyBroker[],
  readyMs: number,
  services: readonly ReadyService[] = [],
  securityDirectory?: string,
): string {
  const check = styled('green', '✓')
  const { brokers, controllers } = byRole(nodes)
  const lines = brokers.map((ready) => {
    const grpc = ready.grpc === undefined ? '' : `   grpc :${ready.grpc.port}`
    return `  ${check} broker ${ready.nodeId}   kafka ${bootstrapOf(ready)}${grpc}`
  })
  if (controllers.length > 0)
    lines.push(`  ${check} controller ${controllers.map(({ nodeId }) => nodeId).join(', ')}`)
  const quorum = nodes.length > 1 ? newestQuorum(brokers) : undefined
  if (quorum !== undefined) {
    const { leaderId, leaderEpoch, voters } = quorum
    const readyVoters = voters.filter((id) => nodes.some(({ nodeId }) => nodeId === id)).length
    const state = `leader ${leaderId} · epoch ${leaderEpoch} · ${readyVoters}/${voters.length} voters`
    lines.push(`  ${check} quorum     ${state}`)
  }
  for (const { name, url } of services)
    if (name !== 'console') lines.push(`  ${check} ${name.padEnd(10)} ${url}`)
  const consoleUrl = services.find(({ name }) => name === 'console')?.url
  const bootstrap = brokers.map(bootstrapOf).join(',')
  const bootstrapFlag = brokers[0]?.listeners[0]?.port === defaultPort ? '' : ` -b ${bootstrap}`
  const secure = securityDirectory && clientCommands(securityDirectory, bootstrap)
  const login = secure ? ` (SASL_SSL)\n  Log in       ${secure.naru}` : ''
  const others = secure
    ? `${secure.kcat}\n               ${secure.java}`
    : `kcat -b ${bootstrap} -L`
  return `${lines.join('\n')}        ready in ${(readyMs / 1000).toFixed(1)} s

${consoleUrl ? `  Console      ${consoleUrl}\n` : ''}  Bootstrap    ${bootstrap}${login}

  Try          npx --no-install naru topic create orders -p 3${bootstrapFlag}
               echo hello | npx --no-install naru produce orders${bootstrapFlag}
               npx --no-install naru consume orders -o start -n 1${bootstrapFlag}
  Or           ${others}
`
}

export function bootstrapOf(ready: ReadyBroker | undefined): string {
  return `localhost:${ready?.listeners[0]?.port ?? 0}`
}

function byRole(nodes: readonly ReadyBroker[]) {
  return {
    brokers: nodes.filter(({ listeners }) => listeners.length > 0),
    controllers: nodes.filter(({ listeners }) => listeners.length === 0),
  }
}

/** Brokers that became ready early may report a stale leader. */
function newestQuorum(brokers: readonly ReadyBroker[]): ReadyBroker['quorum'] {
  return brokers
    .map(({ quorum }) => quorum)
    .filter((quorum) => quorum !== undefined)
    .sort((a, b) => b.leaderEpoch - a.leaderEpoch)[0]
}

function logFile(directory: string, nodeId: number | '*'): string {
  return join(directory, `broker-${nodeId}`, logFileName)
}

function indented(text: string): string {
  return text.replace(/^/gm, '  ')
}
