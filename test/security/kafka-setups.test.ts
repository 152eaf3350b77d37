// Secured setups of Apache Kafka, with stores and principals from Java itself.
import { execFile } from 'node:child_process'
import { createPrivateKey } from 'node:crypto'
import { cpSync, mkdirSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { inspect, promisify } from 'node:util'
import { type Logger, silentLogger } from '@naru/base'
import { environmentSettings } from '@naru/broker'
import { resolveHostConfig, startBroker } from '@naru/broker/node'
import { clientConfig } from '@naru/cli-kit/client'
import { type Client, type ConnectOptions, connect, securityOptions } from '@naru/client'
import { leasePorts } from '@naru/launcher'
import type { Acl } from '@naru/model'
import { readKeyMaterial, subjectOf } from '@naru/platform/tls'
import * as fc from 'fast-check'
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { hasJavaTools } from '../support/java-tools.ts'
import { TestPki } from '../support/test-pki.ts'
import { type KafkaSetup, kafkaSetups } from './kafka-setups.ts'
import { attributeTypes, certificateOf, nameOf, names } from './subjects.ts'

const pki = new TestPki()
const path = (name: string) => join(pki.directory, name)
const seed = Number(process.env['NARU_SEED'] ?? Date.now() % 2 ** 31)
const subjects = await fc.sample(names, { numRuns: 300, seed })
const certificates = subjects.map((name) => certificateOf(pki, name))

afterAll(() => pki[Symbol.dispose]())

/** Starts a broker in this process, with the listeners that Naru's image adds. */
async function start({ environment: template, files }: KafkaSetup, overrides = {}) {
  await using stack = new AsyncDisposableStack()
  const { basePort } = stack.use(await leasePorts(3))
  const root = mkdtempSync(path('root-'))
  const fill = (text: string) =>
    ['CLIENT_PORT', 'OTHER_PORT', 'QUORUM_PORT']
      .reduce((result, name, index) => result.replaceAll(name, String(basePort + index)), text)
      .replaceAll('ROOT', root)
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(dirname(join(root, name)), { recursive: true })
    if (typeof content === 'string') writeFileSync(join(root, name), fill(content))
    else cpSync(path(content.store), join(root, name))
  }
  const image = { NARU_LOG_DIRS: 'ROOT/data', NARU_GRPC_LISTENERS: '127.0.0.1:0' }
  const variables = Object.entries({ ...image, ...template, ...overrides })
  const environment = Object.fromEntries(variables.map(([name, value]) => [name, fill(value)]))
  const { settings, ignored } = environmentSettings(environment)
  const config = await resolveHostConfig(settings, root, { environment, root })
  const lines: string[] = []
  const write = (...entry: unknown[]) => void lines.push(inspect(entry, { depth: null }))
  const logger: Logger = { ...silentLogger, info: write, warn: write, child: () => logger }
  stack.use(await startBroker({ config, logger, onFatal: (error) => console.error(error) }))
  const use = async <T>(security: ConnectOptions, action: (client: Client) => Promise<T>) => {
    await using client = await connect(`127.0.0.1:${basePort}`, security)
    return await action(client)
  }
  return Object.assign(stack.move(), { config, ignored, lines, use })
}

const listTopics = (client: Client) => client.admin.listTopics()

function propertiesOf({ protocol, mechanism }: KafkaSetup, password = 'app-secret') {
  return {
    'security.protocol': protocol,
    'sasl.mechanism': mechanism,
    'sasl.jaas.config': `LoginModule required username="app" password="${password}";`,
    'ssl.truststore.location': path('truststore.jks'),
    'ssl.keystore.location': mechanism ? undefined : path('keystore.jks'),
    'ssl.keystore.password': 'store-secret',
    'ssl.key.password': 'key-secret',
  }
}

describe.skipIf(!hasJavaTools())('setups of Apache Kafka', () => {
  const [mutualTls, jaasFile, providers, bitnami] = kafkaSetups as [
    KafkaSetup,
    KafkaSetup,
    KafkaSetup,
    KafkaSetup,
  ]

  beforeAll(async () => {
    pki.write('broker.crt', pki.broker.cert)
    pki.write('broker.key', pki.broker.key)
    const key = createPrivateKey(pki.broker.key).export({ type: 'pkcs8', format: 'der' })
    writeFileSync(path('key.der'), key)
    pki.write('subjects.txt', certificates.map(({ raw }) => raw.toString('base64')).join('\n'))
    const program = join(import.meta.dirname, 'JavaFormats.java')
    await promisify(execFile)('java', ['-XX:TieredStopAtLevel=1', program, pki.directory])
  }, 120_000)

  it.each(kafkaSetups)('starts with $title', async (setup) => {
    await using broker = await start(setup)
    await broker.use(securityOptions(propertiesOf(setup)), async (client) => {
      await client.admin.createTopic('orders', { partitions: 1, replicas: 1 })
      expect(await listTopics(client)).toHaveLength(1)
    })
    expect(broker.ignored).toEqual({})
    expect(broker.config.ignoredKeys.filter((key) => !key.endsWith('.type'))).toEqual([])
    const intruder = { ...propertiesOf(setup, 'wrong'), 'ssl.keystore.location': undefined }
    const options = { ...securityOptions(intruder), retryTimeoutMs: 1_000 }
    await expect(broker.use(options, listTopics)).rejects.toThrow()
    expect(broker.lines.join()).not.toContain('-secret')
  })

  it.each(kafkaSetups)('starts a dedicated controller with $title', async (setup) => {
    const prefix = 'KAFKA_CFG_LISTENERS' in setup.environment ? 'KAFKA_CFG' : 'KAFKA'
    await using controller = await start(setup, {
      [`${prefix}_PROCESS_ROLES`]: 'controller',
      [`${prefix}_LISTENERS`]: 'CONTROLLER://127.0.0.1:QUORUM_PORT',
      NARU_HTTP_LISTENERS: '127.0.0.1:0',
    })
    const { listeners } = controller.config.security
    expect(listeners.has('HTTP')).toBe(listeners.has('CONTROLLER'))
    expect(controller.lines.join()).not.toContain('-secret')
  })

  it.each<[KafkaSetup, Record<string, string>, string]>([
    [mutualTls, { KAFKA_SSL_KEY_CREDENTIALS: 'store' }, 'ssl.key.password is wrong'],
    [mutualTls, { KAFKA_SSL_KEYSTORE_CREDENTIALS: 'key' }, 'ssl.keystore.password is wrong'],
    [mutualTls, { KAFKA_SSL_KEY_CREDENTIALS: 'key-secret' }, 'Cannot read the password file'],
    [jaasFile, { KAFKA_OPTS: '-Djava.security.auth.login.config=ROOT/absent' }, 'ENOENT'],
    [
      jaasFile,
      {
        KAFKA_OPTS: '',
        KAFKA_CONTROLLER_QUORUM_VOTERS: '1@127.0.0.1:QUORUM_PORT,2@a:1',
        NARU_GRPC_LISTENERS: '',
      },
      'cannot log in on listener CONTROLLER',
    ],
    [jaasFile, { KAFKA_SUPER_USERS: `\${env:HOME}` }, 'env is not in config.providers'],
    [providers, { KAFKA_SSL_KEY_PASSWORD: `\${vault:a:b}` }, 'vault is not in config.providers'],
    [providers, { KAFKA_SSL_CIPHER_SUITE: 'TLS_AES_256_GCM_SHA384' }, 'Unknown key'],
    [providers, { KAFKA_LISTENER_NAME_OUTER_SSL_CLIENT_AUHT: 'required' }, 'Unknown key'],
    [providers, { KAFKA_SSL_CIPHER_SUITES: `\${vars:APP_PASSWORD}` }, 'got [hidden]'],
    [providers, { KAFKA_SASL_ENABLED_MECHANISMS: `\${vars:APP_PASSWORD}` }, 'got "[hidden]"'],
    [providers, { KAFKA_CONFIG_PROVIDERS_VARS_PARAM_ALLOWLIST_PATTERN: 'APP' }, 'does not match'],
    [providers, { KAFKA_CONFIG_PROVIDERS_FILE_PARAM_ALLOWED_PATHS: 'ROOT/a' }, 'is not inside'],
    [providers, { KAFKA_CONFIG_PROVIDERS_FILE_CLASS: 'a.Vault' }, 'got a.Vault'],
    [bitnami, { KAFKA_CLIENT_PASSWORDS_FILE: '' }, 'a password for each of 2 users'],
  ])('rejects a faulty setup without quoting a secret %#', async (setup, overrides, message) => {
    const failure = start(setup, overrides)
    await expect(failure).rejects.toThrow(message)
    await expect(failure).rejects.not.toThrow(/-secret/i)
  })

  it('describes no value of a config provider, and negotiates only the listed suites', async () => {
    await using broker = await start(providers)
    const described = broker.config.describe()
    expect(described.find(({ name }) => name === 'ssl.keystore.location')?.isSensitive).toBe(true)
    expect(JSON.stringify(described)).not.toMatch(/server\.jks|-secret/)
    const offering = (suites: string) =>
      broker.use(
        securityOptions({ ...propertiesOf(providers), 'ssl.cipher.suites': suites }),
        listTopics,
      )
    await offering('TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384')
    await expect(
      offering('TLS_AES_256_GCM_SHA384,TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256'),
    ).rejects.toThrow()
    const onlyTls13 = { ...propertiesOf(providers), 'ssl.enabled.protocols': 'TLSv1.3' }
    await expect(broker.use(securityOptions(onlyTls13), listTopics)).rejects.toThrow()
  })

  it("takes a command's login from the KafkaClient section of a JAAS file", () => {
    const jaas = 'KafkaClient { a.PlainLoginModule required username="app" password="p"; };'
    vi.stubEnv('KAFKA_OPTS', `-Djava.security.auth.login.config=${pki.write('c.conf', jaas)}`)
    onTestFinished(() => void vi.unstubAllEnvs())
    const properties = 'security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN'
    const commandConfig = pki.write('client.properties', properties)
    expect(clientConfig({ commandConfig }).security()).toEqual({
      sasl: { mechanism: 'PLAIN', username: 'app', password: 'p' },
    })
  })

  it("reads the JDK's cacerts, also without its password", () => {
    for (const password of ['changeit', undefined]) {
      const settings: Record<string, string | undefined> = {
        'ssl.truststore.location': path('cacerts'),
        'ssl.truststore.password': password,
      }
      const { ca = '' } = readKeyMaterial((name) => settings[name])
      expect(ca.split('BEGIN CERTIFICATE').length).toBeGreaterThan(20)
    }
  })

  it('spells generated subjects as Java does', () => {
    const lines = readFileSync(path('principals.txt'), 'utf8').trimEnd().split('\n')
    expect(
      certificates.map((certificate) => subjectOf(certificate).name),
      `NARU_SEED=${seed}`,
    ).toEqual(lines.map((line) => Buffer.from(line, 'base64').toString()))
  })

  it('applies the ACLs of a legacy principal until they are removed', async () => {
    await using broker = await start(mutualTls)
    const admin = securityOptions(propertiesOf(mutualTls))
    const subject = nameOf([attributeTypes.serialNumber, '42'], [attributeTypes.commonName, 'app'])
    const cert = certificateOf(pki, subject).toString()
    const app = { ssl: { ca: pki.authority.cert, key: pki.broker.key, cert } }
    const acl = (principal: string, permission: Acl['permission'], resourceName: string): Acl => ({
      principal: `User:${principal}`,
      host: '*',
      operation: 'DESCRIBE',
      permission,
      resourceType: 'TOPIC',
      resourceName,
      patternType: 'LITERAL',
    })
    const [legacy, java] = [
      acl('CN=app,serialNumber=42', 'DENY', 'a'),
      acl('CN=app,2.5.4.5=#13023432', 'DENY', 'b'),
    ]
    const visible = () =>
      expect.poll(
        () =>
          broker
            .use(app, listTopics)
            .then((topics) => topics.map(({ name }) => name).join(), String),
        { timeout: 30_000, interval: 200 },
      )
    await broker.use(admin, async (client) => {
      for (const name of ['a', 'b']) await client.admin.createTopic(name, { replicas: 1 })
      await client.admin.acls.create([acl('*', 'ALLOW', '*'), legacy])
      await visible().toBe('b')
      expect(broker.lines.join()).toContain('legacy-principal')
      await client.admin.acls.create([java])
      await expect
        .poll(
          () =>
            broker
              .use({ ...app, retryTimeoutMs: 500 }, listTopics)
              .catch(() => broker.lines.join()),
          { timeout: 30_000, interval: 200 },
        )
        .toContain('has a DENY ACL, which cannot apply')
      await client.admin.acls.delete([legacy])
      await visible().toBe('a')
    })
  })
})
