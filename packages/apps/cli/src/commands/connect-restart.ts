import { examples } from '@naru/cli-kit/program'
import { connectorView, printChange } from '../connect/connector-view.ts'
import { callWorker, connectCommand, connectorPath } from '../connect/worker-connection.ts'

export const command = connectCommand('restart', connectorView)
  .description('restart the tasks of a connector')
  .argument('<name>')
  .option('--only-failed', 'restart only the failed tasks')
  .addHelpText('after', examples('naru connect restart orders --only-failed'))

command.action(async (name, options) => {
  const { onlyFailed = false } = options
  const path = connectorPath(name, `/restart?includeTasks=true&onlyFailed=${onlyFailed}`)
  await callWorker(options, `restart connector ${name}`, { method: 'POST', path })
  await printChange(name, 'restarted', options)
})
