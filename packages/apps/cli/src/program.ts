/** The command tree. Each command is declared in its own module, which is loaded when it runs. */
import { usageError } from '@naru/cli-kit'
import {
  type CommandGroup,
  type CommandTable,
  type CommandUnknownOpts,
  createProgram,
  type Program,
} from '@naru/cli-kit/program'
import { services } from '@naru/launcher/services'
import { executable } from './executable.ts'
import { summaries } from './generated/summaries.ts'
import { version } from './version.ts'

/** What the groups of some services have besides `start`. */
const serviceExtras: Readonly<Record<string, CommandGroup>> = {
  connect: {
    description:
      'connectors: start, run, create, validate, list, status, verify, pause, stop, resume, restart, delete',
    commands: {
      run: () => import('./commands/connect-run.ts'),
      create: () => import('./commands/connect-create.ts'),
      validate: () => import('./commands/connect-validate.ts'),
      list: () => import('./commands/connect-list.ts'),
      status: () => import('./commands/connect-status.ts'),
      verify: () => import('./commands/connect-verify.ts'),
      pause: () => import('./commands/connect-pause.ts'),
      stop: () => import('./commands/connect-stop.ts'),
      resume: () => import('./commands/connect-resume.ts'),
      restart: () => import('./commands/connect-restart.ts'),
      delete: () => import('./commands/connect-delete.ts'),
    },
  },
  sql: {
    description: 'SQL on topics: shell (the default), start',
    commands: { shell: () => import('./commands/sql-shell.ts') },
    // As a subcommand, the shell has options that do not apply to `naru sql start`.
    defaultCommand: 'shell',
    helpText: '\nSee `naru sql shell --help` for scripts and batch queries.',
  },
  mirror: {
    description: 'mirrors: start, create, add, remove, status, verify, promote, reverse, delete',
    commands: {
      create: () => import('./commands/mirror-create.ts'),
      add: () => import('./commands/mirror-add.ts'),
      remove: () => import('./commands/mirror-remove.ts'),
      delete: () => import('./commands/mirror-delete.ts'),
      status: () => import('./commands/mirror-status.ts'),
      verify: () => import('./commands/mirror-verify.ts'),
      promote: () => import('./commands/mirror-promote.ts'),
      reverse: () => import('./commands/mirror-reverse.ts'),
    },
  },
}

const serviceGroups = services.map((service): [string, CommandGroup] => {
  const { name, description } = service
  const start = async () => {
    const { startCommand } = await import('./commands/service-start.ts')
    return { command: startCommand(service) }
  }
  const extras = serviceExtras[name]
  return [
    name,
    {
      description: `the ${description}: start`,
      ...extras,
      commands: { start, ...extras?.commands },
    },
  ]
})

export const sections: Readonly<Record<string, CommandTable>> = {
  'Run brokers:': {
    dev: () => import('./commands/dev.ts'),
    start: () => import('./commands/start.ts'),
    demo: {
      description: 'inject faults: failover, rolling-restart, exactly-once, queue and more',
      commands: {
        failover: demo(() => import('@naru/demo/failover')),
        'rolling-restart': demo(() => import('@naru/demo/rolling-restart')),
        'exactly-once': demo(() => import('@naru/demo/exactly-once')),
        queue: demo(() => import('@naru/demo/queue')),
        pipeline: demo(() => import('@naru/demo/pipeline')),
        'scale-out': demo(() => import('@naru/demo/scale-out')),
        restore: demo(() => import('@naru/demo/restore')),
      },
    },
  },
  'Run services:': Object.fromEntries(serviceGroups),
  'Produce and consume:': {
    produce: () => import('./commands/produce.ts'),
    consume: () => import('./commands/consume.ts'),
    schema: {
      description: 'schemas: register, list, get, check, delete, export, import',
      commands: {
        register: () => import('./commands/schema-register.ts'),
        list: () => import('./commands/schema-list.ts'),
        get: () => import('./commands/schema-get.ts'),
        rules: () => import('./commands/schema-rules.ts'),
        check: () => import('./commands/schema-check.ts'),
        delete: () => import('./commands/schema-delete.ts'),
        export: () => import('./commands/schema-export.ts'),
        import: () => import('./commands/schema-import.ts'),
      },
    },
  },
  'Manage a cluster:': {
    apply: () => import('./commands/apply.ts'),
    diff: () => import('./commands/diff.ts'),
    export: () => import('./commands/export.ts'),
    topic: {
      description:
        'topics: create, list, describe, set, set-replicas, add-partitions, delete-records, delete, restore',
      commands: {
        create: () => import('./commands/topic-create.ts'),
        list: () => import('./commands/topic-list.ts'),
        describe: () => import('./commands/topic-describe.ts'),
        set: () => import('./commands/topic-set.ts'),
        'set-replicas': () => import('./commands/topic-set-replicas.ts'),
        'add-partitions': () => import('./commands/topic-add-partitions.ts'),
        'delete-records': () => import('./commands/topic-delete-records.ts'),
        delete: () => import('./commands/topic-delete.ts'),
        restore: () => import('./commands/topic-restore.ts'),
      },
    },
    partition: {
      description: 'partitions: list, describe, why, elect, move',
      commands: {
        list: () => import('./commands/partition-list.ts'),
        describe: () => import('./commands/partition-describe.ts'),
        why: () => import('./commands/partition-why.ts'),
        elect: () => import('./commands/partition-elect.ts'),
        move: () => import('./commands/partition-move.ts'),
      },
    },
    storage: {
      description: 'tiered storage and damaged data: status, verify, repair, replace, copy, erase',
      commands: {
        status: () => import('./commands/storage-status.ts'),
        verify: () => import('./commands/storage-verify.ts'),
        repair: () => import('./commands/storage-repair.ts'),
        replace: () => import('./commands/storage-replace.ts'),
        copy: () => import('./commands/storage-copy.ts'),
        erase: () => import('./commands/storage-erase.ts'),
      },
    },
    group: {
      description:
        'consumer groups: list, describe, lag, members, seek, delete, delete-offsets, kick',
      commands: {
        list: () => import('./commands/group-list.ts'),
        describe: () => import('./commands/group-describe.ts'),
        lag: () => import('./commands/group-lag.ts'),
        members: () => import('./commands/group-members.ts'),
        seek: () => import('./commands/group-seek.ts'),
        delete: () => import('./commands/group-delete.ts'),
        'delete-offsets': () => import('./commands/group-delete-offsets.ts'),
        kick: () => import('./commands/group-kick.ts'),
      },
    },
    queue: {
      description: 'share groups: list, describe, set, pause, failed, redrive and more',
      commands: {
        list: () => import('./commands/queue-list.ts'),
        describe: () => import('./commands/queue-describe.ts'),
        set: () => import('./commands/queue-set.ts'),
        pause: () => import('./commands/queue-pause.ts'),
        resume: () => import('./commands/queue-resume.ts'),
        seek: () => import('./commands/queue-seek.ts'),
        failed: () => import('./commands/queue-failed.ts'),
        redrive: () => import('./commands/queue-redrive.ts'),
        delete: () => import('./commands/queue-delete.ts'),
      },
    },
    txn: {
      description: 'transactions: list, describe, abort',
      commands: {
        list: () => import('./commands/txn-list.ts'),
        describe: () => import('./commands/txn-describe.ts'),
        abort: () => import('./commands/txn-abort.ts'),
      },
    },
    streams: {
      description: 'stream processing applications: reset',
      commands: {
        reset: () => import('./commands/streams-reset.ts'),
      },
    },
    cluster: {
      description: 'the cluster: info, health, id, features, upgrade, rebalance, restore',
      commands: {
        info: () => import('./commands/cluster-info.ts'),
        health: () => import('./commands/cluster-health.ts'),
        id: () => import('./commands/cluster-id.ts'),
        features: () => import('./commands/cluster-features.ts'),
        upgrade: () => import('./commands/cluster-upgrade.ts'),
        rebalance: () => import('./commands/cluster-rebalance.ts'),
        restore: () => import('./commands/cluster-restore.ts'),
      },
    },
    broker: {
      description: 'brokers: list, describe, demote, reinstate, drain, decommission',
      commands: {
        list: () => import('./commands/broker-list.ts'),
        describe: () => import('./commands/broker-describe.ts'),
        demote: () => import('./commands/broker-demote.ts'),
        reinstate: () => import('./commands/broker-reinstate.ts'),
        drain: () => import('./commands/broker-drain.ts'),
        decommission: () => import('./commands/broker-decommission.ts'),
      },
    },
    quorum: {
      description: 'the metadata quorum: status, add, remove, move, transfer, recover, rejoin',
      commands: {
        status: () => import('./commands/quorum-status.ts'),
        add: () => import('./commands/quorum-add.ts'),
        remove: () => import('./commands/quorum-remove.ts'),
        move: () => import('./commands/quorum-move.ts'),
        transfer: () => import('./commands/quorum-transfer.ts'),
        recover: () => import('./commands/quorum-recover.ts'),
        rejoin: () => import('./commands/quorum-rejoin.ts'),
      },
    },
    user: {
      description: 'SCRAM users: create, list, passwd, delete',
      commands: {
        create: () => import('./commands/user-create.ts'),
        list: () => import('./commands/user-list.ts'),
        passwd: () => import('./commands/user-passwd.ts'),
        delete: () => import('./commands/user-delete.ts'),
      },
    },
    security: {
      description: 'certificates for a trial cluster, and users for services: init, services',
      commands: {
        init: () => import('./commands/security-init.ts'),
        services: () => import('./commands/security-services.ts'),
      },
    },
    acl: {
      description: 'access control lists: add, list, remove, check',
      commands: {
        add: () => import('./commands/acl-add.ts'),
        list: () => import('./commands/acl-list.ts'),
        remove: () => import('./commands/acl-remove.ts'),
        check: () => import('./commands/acl-check.ts'),
      },
    },
    quota: {
      description: 'client quotas: set, list, remove',
      commands: {
        set: () => import('./commands/quota-set.ts'),
        list: () => import('./commands/quota-list.ts'),
        remove: () => import('./commands/quota-remove.ts'),
      },
    },
  },
  'Monitor:': {
    top: () => import('./commands/top.ts'),
    events: () => import('./commands/events.ts'),
  },
  'Develop:': {
    add: () => import('./commands/add.ts'),
  },
  'Reference:': {
    errors: () => import('./commands/errors.ts'),
    version: () => import('./commands/version.ts'),
    completion: async () => {
      const { completionCommand } = await import('./commands/completion.ts')
      return { command: completionCommand(program) }
    },
  },
}

export function program(): Program {
  const root = createProgram('naru')
    .description('A Kafka-compatible event-streaming platform')
    .version(version, '-V, --version')
  root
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
  root.commandsGroup('Reference:').helpCommand('help [command]', 'show help for a command')
  return { root, sections, summaries }
}

function demo(load: () => Promise<{ withExecutable(path: string): CommandUnknownOpts }>) {
  return async () => ({ command: (await load()).withExecutable(executable) })
}
