import { print, resolveUserPath, successLine } from '@naru/cli-kit'
import { Command, examples } from '@naru/cli-kit/program'
import { dependencyName, vendorDirectory } from '../libraries/addition.ts'
import { addLibraries } from '../libraries/project.ts'

export const command = new Command('add')
  .description("add Naru's TypeScript libraries to an npm project")
  .argument('<package...>', 'client, serdes, streams, testing, kafkajs, connect-api or data')
  .option('--save-dev', 'add them to devDependencies')
  .addHelpText('after', examples('naru add client serdes', 'naru add testing --save-dev'))

command.action(async (names, { saveDev }) => {
  const libraries = addLibraries(resolveUserPath('.'), names, saveDev === true)
  const installed = libraries.map(dependencyName).sort().join(', ')
  await print(successLine(`Installed ${installed}. Commit ${vendorDirectory}/ and .npmrc too`))
})
