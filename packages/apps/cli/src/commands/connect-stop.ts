import { examples } from '@naru/cli-kit/program'
import { changeState } from '../connect/change-state.ts'
import { connectorView } from '../connect/connector-view.ts'
import { connectCommand } from '../connect/worker-connection.ts'

export const command = connectCommand('stop', connectorView)
  .description('stop a connector, so that its offsets can be changed')
  .argument('<name>')
  .addHelpText('after', examples('naru connect stop orders'))

command.action((name, options) => changeState(name, 'stop', options))
