import { connectorView, printChange } from '../connect/connector-view.ts'
import {
  type ConnectCommandOptions,
  callWorker,
  connectorPath,
} from '../connect/worker-connection.ts'

const verbs = { pause: 'paused', resume: 'resumed', stop: 'stopped', restart: 'restarted' }

export function changeCommand(action: keyof typeof verbs) {
  return {
    view: connectorView,
    async run(name: string, options: ConnectCommandOptions & { readonly onlyFailed?: boolean }) {
      const { onlyFailed = false } = options
      const request =
        action === 'restart'
          ? {
              method: 'POST',
              path: connectorPath(name, `/restart?includeTasks=true&onlyFailed=${onlyFailed}`),
            }
          : { method: 'PUT', path: connectorPath(name, `/${action}`) }
      await callWorker(options, `${action} connector ${name}`, request)
      await printChange(name, verbs[action], options)
    },
  }
}
