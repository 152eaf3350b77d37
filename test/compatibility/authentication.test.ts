import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { connect, securityOptions } from '@naru/client'
import { Kafka, logLevel, Partitioners, type SASLOptions } from 'kafkajs'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { useAdminTools } from '../support/admin-tools.ts'
import { BrokerProcess } from '../support/broker-process.ts'
import { eventually } from '../support/eventually.ts'
import { isInstalled } from '../support/installed.ts'
import { hasJavaTools, javaOptions, quickJdkTool } from '../support/java-tools.ts'
import { hasPythonClients, python } from '../support/python-clients.ts'
import { run } from '../support/run.ts'
import { passwords, type SecuredBroker, startSecuredBroker } from '../support/secured-broker.ts'

const adminTool = useAdminTools()

type Properties = Record<string, string>

const mechanisms = ['PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512']
let broker: SecuredBroker
let token: string
let keystore: string

beforeAll(async () => {
  broker = await startSecuredBroker({
    'listener.name.sasl_plaintext.connections.max.reauth.ms': '3000',
  })
  token = await broker.pki.token('app', { scope: 'all' })
  keystore = broker.pki.writeKeystore('client.pem', broker.pki.issue('client'))
})

afterAll(() => broker[Symbol.asyncDispose]())

describe('kafkajs', () => {
  const produce = async (address: string, keys: object, sasl?: SASLOptions) => {
    const ssl = { ca: broker.pki.authority.cert, ...keys }
    const kafka = new Kafka({
      brokers: [address],
      ssl,
      ...(sasl && { sasl }),
      logLevel: logLevel.NOTHING,
    })
    const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
    await producer.connect()
    await producer.send({ topic: 'kafkajs', messages: [{ value: 'value' }] })
    await producer.disconnect()
  }

  it.each([...mechanisms, 'OAUTHBEARER'])('logs in with %s', (name) => {
    const sasl = {
      mechanism: name.toLowerCase(),
      username: 'admin',
      password: passwords.admin,
      oauthBearerProvider: async () => ({ value: token }),
    }
    return produce(broker.addresses.SASL_SSL, {}, sasl as SASLOptions)
  })

  it('logs in with a certificate', () => produce(broker.addresses.SSL, broker.pki.issue('client')))
})

describe('librdkafka', () => {
  const configs = (): Properties[] => {
    const ssl = { 'ssl.ca.location': broker.pki.caFile }
    const sasl = mechanisms.map((mechanism) => ({
      ...ssl,
      'bootstrap.servers': broker.addresses.SASL_SSL,
      'security.protocol': 'SASL_SSL',
      'sasl.mechanism': mechanism,
      'sasl.username': 'admin',
      'sasl.password': passwords.admin,
    }))
    const mutual = {
      ...ssl,
      'bootstrap.servers': broker.addresses.SSL,
      'security.protocol': 'SSL',
      'ssl.certificate.location': keystore,
      'ssl.key.location': keystore,
    }
    return [...sasl, mutual]
  }

  it.skipIf(!isInstalled('kcat'))('logs in with passwords and a certificate in kcat', async () => {
    for (const config of configs()) {
      const flags = Object.entries(config).flatMap((entry) => ['-X', entry.join('=')])
      await run('kcat', [...flags, '-P', '-t', 'kcat'], { input: 'value\n' })
    }
  })

  it('logs in with each mechanism in the current version', async ({ skip }) => {
    skip(!(await hasPythonClients()))
    const all = [...configs(), { ...configs()[0], 'sasl.mechanism': 'OAUTHBEARER', token }]
    const script = join(import.meta.dirname, 'librdkafka-login.py')
    expect(await run(python, [script, JSON.stringify(all)])).toBe('ok\n'.repeat(all.length))
  })

  it('has properties that @naru/client understands too', async () => {
    for (const config of configs()) {
      await (await connect(config['bootstrap.servers']!, securityOptions(config))).close()
    }
  })
})

describe.skipIf(!hasJavaTools())('Java', () => {
  let files = 0
  const fileOf = (config: Properties) => {
    const lines = Object.entries(config).map((entry) => entry.join('='))
    return broker.pki.write(`${files++}.properties`, lines.join('\n'))
  }
  const trust = () => ({
    'ssl.truststore.type': 'PEM',
    'ssl.truststore.location': broker.pki.caFile,
  })
  const login = (mechanism: string, password: string = passwords.admin): Properties => {
    const module = mechanism === 'PLAIN' ? 'plain.PlainLoginModule' : 'scram.ScramLoginModule'
    return {
      ...trust(),
      'bootstrap.servers': broker.addresses.SASL_SSL,
      'security.protocol': 'SASL_SSL',
      'sasl.mechanism': mechanism,
      'sasl.jaas.config': `org.apache.kafka.common.security.${module} required username="admin" password="${password}";`,
    }
  }

  it('logs in with each mechanism, re-authenticates, and reports a wrong password', async () => {
    const oauth = 'org.apache.kafka.common.security.oauthbearer'
    const url = pathToFileURL(broker.pki.write('token', token)).href
    const accepted = [
      ...mechanisms.map((mechanism) => login(mechanism)),
      {
        ...login('OAUTHBEARER'),
        'sasl.jaas.config': `${oauth}.OAuthBearerLoginModule required;`,
        'sasl.login.callback.handler.class': `${oauth}.OAuthBearerLoginCallbackHandler`,
        'sasl.oauthbearer.token.endpoint.url': url,
      },
      {
        ...trust(),
        'bootstrap.servers': broker.addresses.SSL,
        'security.protocol': 'SSL',
        'ssl.keystore.type': 'PEM',
        'ssl.keystore.location': keystore,
      },
      {
        ...login('SCRAM-SHA-256'),
        'bootstrap.servers': broker.addresses.SASL_PLAINTEXT,
        'security.protocol': 'SASL_PLAINTEXT',
        'test.reauthenticate': 'true',
      },
    ]
    const paths = [...accepted, login('SCRAM-SHA-512', 'wrong')].map(fileOf)
    const allowUrl = `-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=${url}`
    const program = join(import.meta.dirname, 'java', 'Login.java')
    const output = await run('java', [...javaOptions(), allowUrl, program, ...paths], {
      timeoutMs: 110_000,
    })
    expect(output).toBe(`${'ok\n'.repeat(accepted.length)}SaslAuthenticationException\n`)
    for (const config of accepted) {
      await (await connect(config['bootstrap.servers']!, securityOptions(config))).close()
    }
  })

  it('manages SCRAM users with kafka-configs', async () => {
    const address = broker.addresses.SASL_SSL
    const common = ['--bootstrap-server', address, '--command-config', fileOf(login('PLAIN'))]
    const configs = (...args: string[]) =>
      adminTool('configs', [...common, '--entity-type', 'users', '--entity-name', 'bob', ...args])
    const loginAsBob = () =>
      connect(address, {
        ssl: { ca: broker.pki.authority.cert },
        sasl: { mechanism: 'SCRAM-SHA-256', username: 'bob', password: 'bob-secret' },
      })
    await configs('--alter', '--add-config', 'SCRAM-SHA-256=[iterations=8192,password=bob-secret]')
    await (await loginAsBob()).close()
    expect(await configs('--describe')).toContain('SCRAM-SHA-256=iterations=8192')
    await configs('--alter', '--delete-config', 'SCRAM-SHA-256')
    await expect(loginAsBob()).rejects.toMatchObject({ code: 'NARU_AUTHENTICATION' })
  })
})

it.skipIf(!isInstalled('keytool')).each(['RSA', 'EC'])(
  'uses the PKCS#12 stores of keytool with %s keys',
  async (algorithm) => {
    const path = (name: string) => join(broker.pki.directory, `${algorithm}-${name}`)
    const keytool = (store: string, ...args: string[]) =>
      run('keytool', [
        ...quickJdkTool,
        '-keystore',
        path(store),
        '-storepass',
        'changeit',
        '-alias',
        'key',
        ...args,
      ])
    const subject = ['-dname', 'CN=Jo\\, Inc,OU=Ops,C=DE', '-ext', 'san=ip:127.0.0.1']
    await keytool('keys.p12', '-genkeypair', '-keyalg', algorithm, ...subject)
    await keytool('keys.p12', '-exportcert', '-file', path('cert'))
    await keytool('trust.p12', '-importcert', '-noprompt', '-file', path('cert'))
    const stores = {
      'ssl.keystore.location': path('keys.p12'),
      'ssl.keystore.password': 'changeit',
      'ssl.truststore.location': path('trust.p12'),
      'ssl.truststore.password': 'changeit',
    }
    const lines = Object.entries(stores).map((entry) => entry.join('='))
    await using other = await BrokerProcess.start([
      ...lines,
      'listeners=SSL://127.0.0.1:0',
      'ssl.client.auth=required',
    ])
    const options = securityOptions({ ...stores, 'security.protocol': 'SSL' })
    await (await connect(other.bootstrap, options)).close()
    const principal = JSON.stringify('User:CN=Jo\\, Inc,OU=Ops,C=DE')
    await eventually('the login', () => other.log.includes(principal) || undefined)
  },
)
