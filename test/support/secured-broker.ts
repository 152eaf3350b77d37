/** One broker with a listener for each security protocol, and with every mechanism. */
import { BrokerProcess } from './broker-process.ts'
import { TestPki } from './test-pki.ts'

/** `admin` has SCRAM credentials, and `plain` is defined by the JAAS configuration. */
export const passwords = { admin: 'admin-secret', plain: 'plain-secret' } as const

type ListenerName = 'PLAINTEXT' | 'SASL_SSL' | 'SASL_PLAINTEXT' | 'SSL' | 'GRPC' | 'HTTP'

export interface SecuredBroker extends AsyncDisposable {
  readonly process: BrokerProcess
  readonly pki: TestPki
  readonly addresses: Readonly<Record<ListenerName, string>>
}

export async function startSecuredBroker(
  overrides: Readonly<Record<string, string>> = {},
): Promise<SecuredBroker> {
  await using stack = new AsyncDisposableStack()
  const pki = stack.use(new TestPki())
  const settings = {
    ...pki.settings,
    listeners: 'SASL_SSL://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0',
    'inter.broker.listener.name': 'SASL_SSL',
    'naru.client.listener.name': 'SASL_SSL',
    'naru.grpc.listeners': '127.0.0.1:0',
    'naru.http.listeners': '127.0.0.1:0',
    'ssl.client.auth': 'required',
    'ssl.principal.mapping.rules': 'RULE:^CN=(\\w+)$/$1/L',
    'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER',
    'sasl.jaas.config': `PlainLoginModule required user_plain="${passwords.plain}";`,
    'naru.bootstrap.users': `admin:${passwords.admin}`,
    'group.initial.rebalance.delay.ms': '0',
    ...overrides,
  }
  const lines = Object.entries(settings).map(([key, value]) => `${key}=${value}`)
  const process = stack.use(await BrokerProcess.start(lines))
  const ready = process.log.split('\n').find((line) => line.includes('"broker-ready"'))
  const { listeners, grpc, http } = JSON.parse(ready ?? '')
  const endpoints = [...listeners, { ...grpc, listener: 'GRPC' }, { ...http, listener: 'HTTP' }]
  const entries = endpoints.map(({ listener, port }) => [listener, `127.0.0.1:${port}`])
  return Object.assign(stack.move(), { process, pki, addresses: Object.fromEntries(entries) })
}
