import type { ServiceName } from '@naru/launcher/services'
import type { ServiceDefinition } from '@naru/service-kit'

/** Only the process of a service loads its code. */
export const serviceLoaders: Readonly<Record<ServiceName, () => Promise<ServiceDefinition>>> = {
  registry: async () => (await import('@naru/registry')).schemaRegistry,
  rest: async () => (await import('@naru/rest-proxy')).restProxy,
  connect: async () => (await import('@naru/connect')).connectWorker,
  sql: async () => (await import('@naru/sql')).sqlServer,
  mirror: async () => (await import('@naru/mirror')).mirrorWorker,
  async console() {
    const { ControlClient } = await import('@naru/launcher')
    return (await import('@naru/console')).webConsole(ControlClient.inherited())
  },
}
