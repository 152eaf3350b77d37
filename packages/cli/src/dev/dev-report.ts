/** The output of `naru dev`: text, or a line of JSON for each event. */

import { join } from 'node:path'
import { done, styled, warn } from '../output/style.ts'
import { hasKeys } from '../terminal/terminal-keys.ts'
import { version } from '../version.ts'
import { type BrokerEnd, howItEnded, lastWords } from './broker-end.ts'
import { logFileName, type Ready } from './local-broker.ts'
import { defaultPort } from './port-rule.ts'

export interface DevReport {
  /** Whether keys can be pressed. */
  readonly takesKeys: boolean
  begins(): void
  /** Also when it was started again. */
  brokerReady(ready: Ready, readyMs: number): void
  allReady(brokers: readonly Ready[], readyMs: number): void
  /** These have not answered for long. */
  overdue(nodeIds: readonly number[]): void
  /** A broker has ended. `running`: how many still run. */
  ended(end: BrokerEnd, running: number): void
  stopped(): void
}

export const keysText = 'Press t top · e events · k kill a broker · r restart it · q quit'

export function textReport(directory: string): DevReport {
  const takesKeys = hasKeys()
  let areReady = false
  return {
    takesKeys,
    begins() {
      console.log(`naru ${version} · Node ${process.versions.node} · data in ${directory}`)
      console.log(`logs in ${logFile(directory, '*')}\n`)
    },
    brokerReady({ nodeId }) {
      if (areReady) process.stdout.write(done(`broker ${nodeId} serves again`))
    },
    allReady(brokers, readyMs) {
      areReady = true
      console.log(readyText(brokers, readyMs))
      console.log(takesKeys ? keysText : 'Press Ctrl-C to stop; the data stays.')
    },
    overdue(nodeIds) {
      const who =
        nodeIds.length === 1 ? `broker ${nodeIds} is` : `brokers ${nodeIds.join(', ')} are`
      warn(`${who} not ready yet; Ctrl-C stops all`)
    },
    ended(end, running) {
      // Else `naru dev` ends too, and its failure tells why.
      if (!areReady || running === 0) return
      if (end.signal === 'SIGKILL' || end.code === 0) {
        const how = end.code === 0 ? 'has stopped' : 'was killed'
        warn(`broker ${end.nodeId} ${how}; the others go on`)
        return
      }
      warn(`broker ${end.nodeId} ended ${howItEnded(end)}; the others go on. It said`)
      process.stderr.write(`${indented(lastWords(end))}\n`)
    },
    stopped() {
      console.log('\nstopped; the data stays')
    },
  }
}

export function jsonReport(directory: string): DevReport {
  const print = (event: object) => console.log(JSON.stringify(event))
  return {
    takesKeys: false,
    begins() {},
    brokerReady(ready, readyMs) {
      print({
        ...ready,
        bootstrap: bootstrapOf(ready),
        directory,
        logFile: logFile(directory, ready.nodeId),
        readyMs: Math.round(readyMs),
      })
    },
    allReady(brokers, readyMs) {
      print({
        event: 'cluster-ready',
        brokers: brokers.map(({ nodeId }) => nodeId),
        bootstrap: brokers.map(bootstrapOf).join(','),
        quorum: newestQuorum(brokers),
        directory,
        readyMs: Math.round(readyMs),
      })
    },
    overdue(brokers) {
      print({ event: 'overdue', brokers })
    },
    ended(end) {
      print({ event: 'ended', ...end })
    },
    stopped() {
      print({ event: 'stopped' })
    },
  }
}

/** What a person sees when all are ready. */
export function readyText(brokers: readonly Ready[], readyMs: number): string {
  const check = styled('green', '✓')
  const lines = brokers.map((ready) => {
    const grpc = ready.grpc === undefined ? '' : `   grpc :${ready.grpc.port}`
    return `  ${check} broker ${ready.nodeId}   kafka ${bootstrapOf(ready)}${grpc}`
  })
  const quorum = brokers.length > 1 ? newestQuorum(brokers) : undefined
  if (quorum !== undefined) {
    const { leaderId, leaderEpoch, voters } = quorum
    const present = voters.filter((id) => brokers.some(({ nodeId }) => nodeId === id)).length
    const state = `leader ${leaderId} · epoch ${leaderEpoch} · ${present}/${voters.length} voters`
    lines.push(`  ${check} quorum     ${state}`)
  }
  const bootstrap = bootstrapOf(brokers[0])
  const at = bootstrap === `localhost:${defaultPort}` ? '' : ` -b ${bootstrap}`
  return `${lines.join('\n')}        ready in ${(readyMs / 1000).toFixed(1)} s

  Bootstrap    ${bootstrap}

  Try          npx naru topic create orders -p 3${at}
               echo hello | npx naru produce orders${at}
               npx naru consume orders -o start -n 1${at}
  Or           kcat -b ${bootstrap} -L
`
}

export function bootstrapOf(ready: Ready | undefined): string {
  return `localhost:${ready?.listeners[0]?.port ?? 0}`
}

/** Brokers that were ready early may still name an earlier leader. */
function newestQuorum(brokers: readonly Ready[]): Ready['quorum'] {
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
