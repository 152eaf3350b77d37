import { examples } from '@naru/cli-kit/program'
import { changeState } from '../connect/change-state.ts'
import { connectorView } from '../connect/connector-view.ts'
import { connectCommand } from '../connect/worker-connection.ts'

export const command = connectCommand('pause', connectorView)
  .description('pause a connector')
  .argument('<name>')
  .addHelpText('after', examples('naru connect pause orders'))

command.action((name, options) => changeState(name, 'pause', options))
