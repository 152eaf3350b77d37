import { printChange } from './connector-view.ts'
import { type ConnectCommandOptions, callWorker, connectorPath } from './worker-connection.ts'

const verbs = { pause: 'paused', resume: 'resumed', stop: 'stopped' }

export async function changeState(
  name: string,
  action: keyof typeof verbs,
  options: ConnectCommandOptions,
): Promise<void> {
  const request = { method: 'PUT', path: connectorPath(name, `/${action}`) }
  await callWorker(options, `${action} connector ${name}`, request)
  await printChange(name, verbs[action], options)
}
