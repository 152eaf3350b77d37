import { addCounter, addGauge, addLabeledGauge, defineService } from '@naru/service-kit'
import { Worker, type WorkerDependencies } from './cluster/worker.ts'
import { fenceZombies } from './cluster/zombie-fencing.ts'
import { Planner } from './config/planner.ts'
import { type WorkerContext, workerKeys } from './config/worker-keys.ts'
import { addApi } from './http/api.ts'
import { Plugins } from './plugins/plugins.ts'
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
    const dependencies: WorkerDependencies = {
      planner,
      configs,
      offsets: await OffsetStore.open(context),
      statuses: await StatusStore.open(context),
      fenceZombies: (spec, signal) => fenceZombies(context, configs, spec, signal),
    }
    const worker = resources.use(new Worker(context, dependencies))
    await addApi(context, dependencies, worker)
    addMetrics(context, worker)
    return {
      onListening: (url) => worker.group.join(new URL(url).host),
      isReady: () => worker.group.isMember && configs.topic.isReadable,
    }
  },
})

function addMetrics({ metrics }: WorkerContext, worker: Worker): void {
  const gauge = (name: string, help: string, read: () => number) =>
    addGauge(metrics, `naru_connect_${name}`, help, read)
  for (const state of ['RUNNING', 'PAUSED', 'RESTARTING', 'FAILED'] as const) {
    gauge(`tasks_${state.toLowerCase()}`, `Tasks of this worker in state ${state}.`, () =>
      worker.countTasks(state),
    )
  }
  addLabeledGauge(
    metrics,
    'naru_connect_tables',
    'Tables of the tasks of this worker that are loading, following or set aside.',
    ['connector', 'state'],
    () => worker.countTables(),
  )
  const counter = (name: string, help: string, read: () => number) =>
    addCounter(metrics, `naru_connect_${name}_total`, help, read)
  counter('records', 'Records that the tasks have moved.', () => worker.counters.records)
  counter(
    'skipped_records',
    'Records that they have skipped as invalid, or that a connector has dropped.',
    () => worker.counters.skipped,
  )
  counter(
    'filtered_records',
    'Records that transforms have dropped.',
    () => worker.counters.filtered,
  )
}
