import { defineSink, defineSource } from '@naru/connect-api'
import { resolveConfig } from '@naru/service-kit'
import { Planner } from '../config/planner.ts'
import type { Environment } from '../config/providers.ts'
import { workerKeys } from '../config/worker-keys.ts'
import { type Connector, Plugins } from '../plugins/plugins.ts'

const keys = {
  url: { type: 'string', default: '', documentation: '' },
  port: { type: 'int', default: '1', documentation: '' },
  pin: { type: 'password', default: '', aliases: ['code'], documentation: '' },
} as const

const connectors: Connector[] = [
  defineSource({
    name: 'TestSource',
    aliases: ['com.example.JavaSourceConnector'],
    maxTasks: 2,
    keys,
    supportsExactlyOnce: ({ port }) => port === 1,
    async *read() {},
  }),
  defineSink({ name: 'TestSink', keys, start: async () => ({ async put() {} }) }),
]

/** A planner that knows `TestSource` and `TestSink`. */
export function testPlanner(
  worker: Readonly<Record<string, string>> = {},
  environment: Environment = {},
): Planner {
  const settings = Object.entries(worker).map(([name, value]) => ({ name, value, where: 'test' }))
  const config = resolveConfig({ environmentPrefix: 'CONNECT', keys: workerKeys }, settings)
  const plugins = connectors.map((connector) => ({
    aliases: [],
    ...connector,
    package: 'test',
    load: async () => connector,
  }))
  return new Planner(new Plugins(plugins), config, environment)
}
