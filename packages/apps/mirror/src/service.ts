/** Configures and starts a worker. definition.ts explains the modes of a mirror. */
import { ConfigError } from '@naru/model'
import {
  clusterSecurity,
  compileParser,
  defineService,
  type ServiceConfig,
} from '@naru/service-kit'
import { type Definition, mirrorRequest, modes } from './definition.ts'
import { messageOf } from './errors.ts'
import { addMetrics } from './metrics.ts'
import type { WorkerContext } from './mirror.ts'
import { createMirror, defineMirror } from './operations/definitions.ts'
import { addRoutes } from './routes.ts'
import { Store } from './store.ts'
import { Worker } from './worker.ts'

const text = (documentation: string) => ({ type: 'string', default: '', documentation }) as const

const keys = {
  'mirror.name': text('A mirror to create at startup, unless one of this name exists.'),
  'mirror.source': text("The bootstrap servers of that mirror's source."),
  'mirror.source.config': text('A client properties file for that source.'),
  'mirror.topics': text("That mirror's topics, separated by commas."),
  'mirror.mode': {
    type: 'string',
    default: 'preserve',
    oneOf: modes,
    documentation: "That mirror's mode.",
  },
  'source.config.allowed.paths': {
    type: 'list',
    default: '',
    documentation:
      'The directories from which `--source-config` may name a file, besides `mirror.source.config`.',
  },
  'session.timeout.ms': {
    type: 'int',
    default: '10s',
    min: 1,
    documentation: 'Time after which the other workers take over from a silent one.',
  },
  'sync.interval.ms': {
    type: 'int',
    default: '5s',
    min: 1,
    documentation: 'Interval of the passes that copy topics, configs and group offsets.',
  },
  'storage.replication.factor': {
    type: 'int',
    default: '3',
    min: 1,
    documentation:
      "The replication factor of the workers' own topics. Limited to the number of brokers.",
  },
} as const

export const mirrorWorker = defineService({
  name: 'mirror',
  title: 'Naru mirror worker',
  environmentPrefix: 'MIRROR',
  keys,
  clientOptions: { tracing: false },
  async start(service) {
    const { app, config, client: target, clock, random, logger, resources, metrics } = service
    const replicationFactor = config['storage.replication.factor']
    const store = await Store.open(service, replicationFactor)
    const syncIntervalMs = config['sync.interval.ms']
    const paths = [...config['source.config.allowed.paths'], config['mirror.source.config']]
    const allowedPaths = paths.filter((path) => path !== '')
    const settings = { syncIntervalMs, replicationFactor, allowedPaths }
    const context = { target, store, clock, random, logger, ...settings }
    const initial = initialMirror(context, config)
    if (initial !== undefined && !store.mirrors.has(initial.name))
      await createMirror(store, initial)
    const worker = resources.use(new Worker(context, config['session.timeout.ms']))
    addRoutes(app, worker)
    // If the worker authenticates its callers, they need DESCRIBE on the cluster to see the names
    // of mirrors. `/metrics` needs no credentials, so it then labels each mirror by its id.
    addMetrics(metrics, worker, clusterSecurity(config).callers === undefined ? 'name' : 'id')
    const isReady = () =>
      store.configs.isReadable && store.state.isReadable && worker.failure === undefined
    return { isReady }
  },
})

function initialMirror(
  context: WorkerContext,
  config: ServiceConfig<typeof keys>,
): Definition | undefined {
  const { 'mirror.name': name, 'mirror.source': source, 'mirror.topics': topics } = config
  if (name === '' && source === '' && topics === '') return undefined
  const request = {
    name,
    source,
    sourceConfig: config['mirror.source.config'],
    mode: config['mirror.mode'],
    topics: topics.split(',').map((topic) => topic.trim()),
  }
  try {
    return defineMirror(context, compileParser(mirrorRequest)(request))
  } catch (error) {
    const hint = 'Set mirror.name, mirror.source and mirror.topics'
    throw new ConfigError('NARU-CFG-003', { message: messageOf(error), where: 'mirror.*', hint })
  }
}
