import { usageError } from '@naru/cli-kit'
import type { Command } from 'commander'
import { version } from '../version.ts'
import { addAclCommands, addQuotaCommands } from './access-commands.ts'
import { addBrokerCommands } from './broker-commands.ts'
import { addBrokerViews, addClusterCommands } from './cluster-commands.ts'
import { addConnectCommands } from './connect-commands.ts'
import { addDemos } from './demo-commands.ts'
import { addEvents, addTop } from './event-commands.ts'
import { addGroupCommands } from './group-commands.ts'
import { addMirrorCommands } from './mirror-commands.ts'
import { addPartitionCommands } from './partition-commands.ts'
import { addQuorumCommands } from './quorum-commands.ts'
import { addConsume, addProduce } from './record-commands.ts'
import { addReference } from './reference-commands.ts'
import { createProgram } from './run-program.ts'
import { addSchemaCommands } from './schema-commands.ts'
import { addServiceCommands } from './service-commands.ts'
import { addStreamsCommands } from './streams-commands.ts'
import { addTopicCommands } from './topic-commands.ts'
import { addTransactionCommands } from './transaction-commands.ts'
import { addUserCommands } from './user-commands.ts'

/** Declares all commands. Implementations are loaded lazily to keep `--help` fast. */
export function program(): Command {
  const naru = createProgram('naru')
    .description('A Kafka-compatible event-streaming platform')
    .version(version, '-V, --version')
  naru.commandsGroup('Run brokers:')
  addBrokerCommands(naru)
  addDemos(naru)
  naru.commandsGroup('Run services:')
  addServiceCommands(naru)
  addConnectCommands(naru)
  addMirrorCommands(naru)
  naru.commandsGroup('Produce and consume:')
  addProduce(naru)
  addConsume(naru)
  addSchemaCommands(naru)
  naru.commandsGroup('Manage a cluster:')
  const topic = naru
    .command('topic')
    .description('topics: create, list, describe, set, set-replicas, delete')
  addTopicCommands(topic)
  addPartitionCommands(naru)
  addGroupCommands(naru)
  addTransactionCommands(naru)
  addStreamsCommands(naru)
  addClusterCommands(naru)
  addBrokerViews(naru)
  addQuorumCommands(naru)
  addUserCommands(naru)
  addAclCommands(naru)
  addQuotaCommands(naru)
  naru.commandsGroup('Monitor:')
  addTop(naru)
  addEvents(naru)
  addBenchNotice(naru)
  naru.commandsGroup('Reference:')
  addReference(naru)
  naru.helpCommand('help [command]', 'show help for a command')
  return naru
}

function addBenchNotice(naru: Command): void {
  naru
    .command('bench', { hidden: true })
    .helpOption(false)
    .allowUnknownOption()
    .allowExcessArguments()
    .action(() => {
      throw usageError(
        'The benchmarks have moved to packages/tools/bench in the Naru repository',
        'Run `npm run bench -- <command>` in a checkout, with the same options',
      )
    })
}
