import { examples } from '@naru/cli-kit/program'
import { changeState } from '../connect/change-state.ts'
import { connectorView } from '../connect/connector-view.ts'
import { connectCommand } from '../connect/worker-connection.ts'

export const command = connectCommand('resume', connectorView)
  .description('resume a paused or stopped connector')
  .argument('<name>')
  .addHelpText('after', examples('naru connect resume orders'))

command.action((name, options) => changeState(name, 'resume', options))
