/** Lets the console kill and restart the brokers of `naru dev`, over its private IPC channel. */

import { messageOf } from '@naru/cli-kit'
import type { Supervisor } from '@naru/console'
import type { ForkedServer } from '../../../../kits/launcher/src/processes/forked-server.ts'
import type { LocalCluster } from '../../../../kits/launcher/src/brokers/local-cluster.ts'

interface Request {
  readonly event: 'supervisor'
  readonly id: number
  readonly method: keyof Supervisor
  readonly nodeId: number
}

interface Response {
  readonly id: number
  readonly result?: unknown
  readonly error?: string
}

/** An IPC channel alone does not identify the launcher: a process manager may have one too. */
const supervisedVariable = '_NARU_SUPERVISED'

/** The launcher's end. */
export function supervisorChannel(cluster: LocalCluster) {
  return {
    env: { [supervisedVariable]: '1' },
    serve: (server: ForkedServer<unknown>) => serve(server, supervisorOf(cluster)),
  }
}

export function supervisorOf(cluster: LocalCluster): Supervisor {
  return {
    async status() {
      const { nodeIds, running, exits } = cluster
      return { nodeIds, running, exits }
    },
    async restart(nodeId) {
      if (!cluster.exited.includes(nodeId)) throw new Error(`Broker ${nodeId} has not exited`)
      await cluster.restart(nodeId)
    },
    async kill(nodeId) {
      if (!cluster.running.includes(nodeId)) throw new Error(`Broker ${nodeId} is not running`)
      // `naru dev` exits together with its last broker.
      if (cluster.running.length === 1) throw new Error(`Broker ${nodeId} is the last one running`)
      await cluster.kill(nodeId)
    },
  }
}

function serve(server: ForkedServer<unknown>, supervisor: Supervisor): void {
  server.onMessage((message) => {
    const { event, id, method, nodeId } = message as Request
    if (event !== 'supervisor') return
    supervisor[method](nodeId).then(
      (result) => server.send({ id, result } satisfies Response),
      (error) => server.send({ id, error: messageOf(error) } satisfies Response),
    )
  })
}

/** The console's end. Undefined unless `naru dev` has started this process. */
export function connectSupervisor(): Supervisor | undefined {
  if (process.env[supervisedVariable] === undefined || !process.connected) return undefined
  const calls = new Map<number, (response: Response) => void>()
  let nextId = 0
  process.on('message', (response: Response) => calls.get(response.id)?.(response))
  const call = async <T>(method: Request['method'], nodeId = -1) => {
    const request: Request = { event: 'supervisor', id: nextId++, method, nodeId }
    const { result, error } = await new Promise<Response>((resolve, reject) => {
      calls.set(request.id, resolve)
      process.send?.(request, (failure: Error | null) => failure && reject(failure))
    }).finally(() => calls.delete(request.id))
    if (error !== undefined) throw new Error(error)
    return result as T
  }
  return {
    status: () => call('status'),
    kill: (nodeId) => call('kill', nodeId),
    restart: (nodeId) => call('restart', nodeId),
  }
}
