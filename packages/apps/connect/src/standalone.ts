import type { RawConfig } from '@naru/connect-api'
import { defineService } from '@naru/service-kit'
import { Planner } from './config/planner.ts'
import { workerKeys } from './config/worker-keys.ts'
import { Plugins } from './plugins/plugins.ts'
import { OffsetStore } from './storage/offset-store.ts'
import { Supervisor } from './tasks/supervisor.ts'
import type { TaskHost, TaskSpec, TaskStatus } from './tasks/task.ts'

export interface StandaloneListener extends Pick<TaskHost, 'onRecords' | 'onSkipped'> {
  onStatus(spec: TaskSpec, status: TaskStatus): void
  /** Every task has stopped, has failed or has exhausted its source. */
  onDone(): void
}

/**
 * A worker that runs all tasks of one connector, outside of any cluster. It keeps the offsets where
 * a cluster does, so the connector can later move to one. Startup fails with `InvalidConfigError`.
 */
export function standaloneWorker(connectorConfig: RawConfig, listener: StandaloneListener) {
  return defineService({
    name: 'connect',
    title: 'Naru Connect',
    environmentPrefix: 'CONNECT',
    keys: standaloneKeys(connectorConfig),
    async start(context) {
      const { config, resources } = context
      const planner = new Planner(
        await Plugins.discover(config['plugin.path']),
        config,
        process.env,
      )
      const { settings, taskCount } = await planner.plan(connectorConfig)
      const offsets = await OffsetStore.open(context)
      const host: TaskHost = {
        ...context,
        ...listener,
        planner,
        offsets,
        fenceZombies: async () => {},
      }
      const onListening = async () => {
        const supervisors = Array.from({ length: taskCount }, (_, id) => {
          const spec = {
            connector: settings.name,
            id,
            taskCount,
            version: 0,
            config: connectorConfig,
          }
          return new Supervisor(host, spec, (status) => listener.onStatus(spec, status))
        })
        resources.defer(
          async () => void (await Promise.all(supervisors.map((task) => task.stop()))),
        )
        void Promise.all(supervisors.map(({ done }) => done)).then(listener.onDone)
      }
      return { onListening }
    },
  })
}

/** The author of the config also runs it, so it may use that user's directory and variables. */
function standaloneKeys(connectorConfig: RawConfig): typeof workerKeys {
  const isExact = connectorConfig['exactly.once.support']?.toLowerCase() === 'required'
  const defaults: Partial<Record<string, string>> = {
    'file.allowed.paths': '.',
    'config.providers.file.param.allowed.paths': '.',
    'config.providers.dir.param.allowed.paths': '.',
    'config.providers.env.param.allowlist.pattern': '.*',
    'exactly.once.source.support': isExact ? 'enabled' : 'disabled',
  }
  return Object.fromEntries(
    Object.entries(workerKeys).map(([name, key]) => [
      name,
      { ...key, default: defaults[name] ?? key.default },
    ]),
  ) as typeof workerKeys
}
