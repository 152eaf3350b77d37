import { ConfigError, listOf } from '@naru/model'
import type { ListenAddress, SourcedSetting } from './addresses.ts'

export interface Endpoint {
  readonly listener: string
  /** Empty for the wildcard address. */
  readonly host: string
  readonly port: number
}

export interface ListenerSettings {
  readonly listeners: SourcedSetting
  readonly advertised: SourcedSetting
  /** `controller.listener.names`. These listeners do not serve clients. */
  readonly controllers: readonly string[]
}

/** Resolves the client listeners and their advertised addresses. */
export function resolveListeners(settings: ListenerSettings): {
  listeners: Endpoint[]
  advertised: Endpoint[]
} {
  const { where } = settings.listeners
  const isForClients = ({ listener }: Endpoint) => !controllersOf(settings).includes(listener)
  const listeners = parseListeners(settings.listeners).filter(isForClients)
  if (listeners.length === 0) {
    throw new ConfigError('NARU-CFG-003', {
      message: `listeners must include at least one client listener, got "${settings.listeners.text}"`,
      where,
    })
  }
  const explicitAdvertised = parseListeners(settings.advertised).filter(isForClients)
  const unmatched = explicitAdvertised.find(
    ({ listener }) => !listeners.some((candidate) => candidate.listener === listener),
  )
  if (unmatched !== undefined) {
    const message = `Advertised listener ${unmatched.listener} is not defined in listeners`
    throw new ConfigError('NARU-CFG-003', { message, where: settings.advertised.where })
  }
  if (explicitAdvertised.some(({ host }) => host === '0.0.0.0')) {
    const message = 'advertised.listeners must be routable, got 0.0.0.0'
    throw new ConfigError('NARU-CFG-003', { message, where: settings.advertised.where })
  }
  const advertised = listeners.map(
    (endpoint) =>
      explicitAdvertised.find(({ listener }) => listener === endpoint.listener) ?? endpoint,
  )
  return { listeners, advertised }
}

/** As in Kafka, a dedicated controller must have no client listener. */
export function rejectClientListeners(settings: ListenerSettings): void {
  const { listeners } = settings
  if (listeners.where === 'default') return
  const controllers = controllersOf(settings)
  const other = parseListeners(listeners).find(({ listener }) => !controllers.includes(listener))
  if (other === undefined) return
  throw new ConfigError('NARU-CFG-003', {
    message: `With process.roles=controller, listeners must have only those of controller.listener.names (${controllers.join(', ')}), got ${other.listener}`,
    where: listeners.where,
    hint: 'Remove the listener, or set process.roles=broker,controller',
  })
}

/** Resolves the listener on which brokers send Kafka requests to each other. */
export function resolveInterBrokerListener(
  { name: key, text, where }: SourcedSetting,
  listeners: readonly Endpoint[],
): string {
  const names = listeners.map(({ listener }) => listener)
  const name =
    text.toUpperCase() || (names.includes('PLAINTEXT') ? 'PLAINTEXT' : (names[0] as string))
  if (names.includes(name)) return name
  const message = `${key} must name a configured listener, got ${name}`
  throw new ConfigError('NARU-CFG-003', { message, where, hint: `Use one of ${names.join(', ')}` })
}

/** The first listener of `controller.listener.names`. */
export function resolveControllerListener(settings: ListenerSettings): ListenAddress | undefined {
  const controllers = controllersOf(settings)
  const endpoints = parseListeners(settings.listeners)
  if (!endpoints.some(({ listener }) => controllers.includes(listener))) return undefined
  const endpoint = endpoints.find(({ listener }) => listener === controllers[0])
  if (endpoint === undefined) {
    const message = `listeners must include ${controllers[0]}, the first of controller.listener.names`
    throw new ConfigError('NARU-CFG-003', { message, where: settings.listeners.where })
  }
  const explicitAdvertised = parseListeners(settings.advertised).find(
    ({ listener }) => listener === endpoint.listener,
  )
  const { host, port } = endpoint
  return { listen: { host, port }, advertised: explicitAdvertised ?? endpoint }
}

function controllersOf({ controllers }: ListenerSettings): string[] {
  return controllers.map((name) => name.toUpperCase())
}

/** Parses `NAME://host:port` entries. */
function parseListeners({ text, where }: SourcedSetting): Endpoint[] {
  const endpoints = listOf(text).map((entry) => parseEndpoint(entry, where))
  const names = endpoints.map(({ listener }) => listener)
  const duplicate = names.find((name, index) => names.indexOf(name) !== index)
  if (duplicate !== undefined) {
    throw new ConfigError('NARU-CFG-003', {
      message: `Listener names must be unique, got ${duplicate} more than once`,
      where,
    })
  }
  return endpoints
}

function parseEndpoint(entry: string, where: string): Endpoint {
  const match = /^([A-Za-z0-9_-]+):\/\/(?:\[([^\]\s]*)\]|([^:\s]*)):(\d{1,5})$/.exec(entry)
  const port = Number(match?.[4])
  if (match === null || port > 65_535) {
    const message = `Cannot parse listener ${entry}`
    const hint = 'Expected NAME://host:port, for example PLAINTEXT://localhost:9092'
    throw new ConfigError('NARU-CFG-003', { message, where, hint })
  }
  const listener = (match[1] as string).toUpperCase()
  return { listener, host: match[2] ?? match[3] ?? '', port }
}
