import { print, resolveUserPath, successLine } from '@naru/cli-kit'
import { Command, examples } from '@naru/cli-kit/program'
import { dependencyName } from '../libraries/addition.ts'
import { addLibraries } from '../libraries/project.ts'

export const command = new Command('add')
  .description("add Naru's TypeScript libraries to an npm project")
  .argument('<package...>', 'such as client, serdes, streams, testing or kafkajs')
  .option('--save-dev', 'add them to devDependencies')
  .addHelpText('after', examples('naru add client serdes', 'naru add testing --save-dev'))

command.action(async (names, { saveDev }) => {
  const { libraries, root } = addLibraries(resolveUserPath('.'), names, saveDev === true)
  const installed = libraries.map(dependencyName).sort().join(', ')
  await print(successLine(`Installed ${installed}. Commit vendor and .npmrc in ${root} too`))
})
