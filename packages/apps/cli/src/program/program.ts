import { Command, Help, Option } from 'commander'
import { exitCodesText } from '../exit-codes.ts'
import { setColor, styled } from '../output/style.ts'
import { version } from '../version.ts'
import { addBench } from './bench-commands.ts'
import { addBrokerCommands } from './broker-commands.ts'
import { addBrokerViews, addClusterCommands } from './cluster-commands.ts'
import { addDemos } from './demo-commands.ts'
import { addEvents, addTop } from './event-commands.ts'
import { addGroupCommands } from './group-commands.ts'
import { addPartitionCommands } from './partition-commands.ts'
import { addQuorumCommands } from './quorum-commands.ts'
import { addConsume, addProduce } from './record-commands.ts'
import { addReference } from './reference-commands.ts'
import { addTopicCommands } from './topic-commands.ts'

/** Declares all commands. Implementations are loaded lazily to keep `--help` fast. */
export function program(): Command {
  const naru = new Command('naru')
    .description('A Kafka-compatible event-streaming platform')
    .version(version, '-V, --version')
    .configureHelp({
      showGlobalOptions: true,
      styleTitle: (text) => styled('bold', text),
      // Omit `[options]`, which every command has.
      subcommandTerm: (command) => new Help().subcommandTerm(command).replace(' [options]', ''),
      minWidthToWrap: 20,
    })
    .configureOutput({ outputError: () => {} })
    .exitOverride()
    .on('option:color', setColor)
    .addOption(
      new Option('--color <when>', 'colorize output')
        .choices(['auto', 'always', 'never'])
        .default('auto'),
    )
    .addHelpText('after', `\n${exitCodesText}`)
  naru.commandsGroup('Run brokers:')
  addBrokerCommands(naru)
  addDemos(naru)
  naru.commandsGroup('Produce and consume:')
  addProduce(naru)
  addConsume(naru)
  naru.commandsGroup('Manage a cluster:')
  const topic = naru.command('topic').description('topics: create, list, describe, set, delete')
  addTopicCommands(topic)
  addPartitionCommands(naru)
  addGroupCommands(naru)
  addClusterCommands(naru)
  addBrokerViews(naru)
  addQuorumCommands(naru)
  naru.commandsGroup('Monitor and benchmark:')
  addTop(naru)
  addEvents(naru)
  addBench(naru)
  naru.commandsGroup('Reference:')
  addReference(naru)
  naru.helpCommand('help [command]', 'show help for a command')
  return naru
}
