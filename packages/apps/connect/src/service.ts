import { defineService } from '@naru/service-kit'
import { TableOrigins } from './cluster/table-origins.ts'
import { Worker, type WorkerDependencies } from './cluster/worker.ts'
import { fenceZombies } from './cluster/zombie-fencing.ts'
import { Planner } from './config/planner.ts'
import { workerKeys } from './config/worker-keys.ts'
import { addApi } from './http/api.ts'
import { addMetrics } from './metrics.ts'
import { Plugins } from './plugins/plugins.ts'
import { RetainedLogs } from './retained-logs.ts'
import { ConfigStore } from './storage/config-store.ts'
import { OffsetStore } from './storage/offset-store.ts'
import { StatusStore } from './storage/status-store.ts'

/** A distributed worker. */
export const connectWorker = defineService({
  name: 'connect',
  title: 'Naru Connect',
  environmentPrefix: 'CONNECT',
  keys: workerKeys,
  aliases: { 'rest.advertised.host.name': 'host.name' },
  async start(context) {
    const { config, resources } = context
    const planner = new Planner(await Plugins.discover(config['plugin.path']), config, process.env)
    const configs = await ConfigStore.open(context)
    const stores = {
      planner,
      configs,
      offsets: await OffsetStore.open(context),
      statuses: await StatusStore.open(context),
    }
    const dependencies: WorkerDependencies = {
      ...stores,
      origins: new TableOrigins(stores),
      fenceZombies: (spec, signal) => fenceZombies(context, configs, spec, signal),
    }
    const worker = resources.use(new Worker(context, dependencies))
    await addApi(context, dependencies, worker)
    addMetrics(context, worker, new RetainedLogs(context, dependencies, worker.group))
    return {
      onListening: (url) => worker.group.join(new URL(url).host),
      isReady: () => worker.group.isMember && configs.topic.isReadable,
    }
  },
})
