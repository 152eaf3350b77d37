/** Generates the certificates, users and settings of a secured development cluster. */
import { randomBytes } from 'node:crypto'
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { shellWord } from '@naru/cli-kit'
import type { SecurityOptions } from '@naru/client'
import { withFileErrors } from '../brokers/existing-brokers.ts'

const mechanism = 'SCRAM-SHA-256'

export function securityFiles(directory: string) {
  return {
    ca: join(directory, 'ca.pem'),
    /** For `naru` and for Java clients. */
    client: join(directory, 'client.properties'),
    kcat: join(directory, 'kcat.properties'),
    /** The bare password of a service's user. */
    password: join(directory, 'password'),
    /** Written last, so it marks a complete directory. */
    server: join(directory, 'server.properties'),
  }
}

/**
 * Generates the files unless they exist, and returns the lines of the broker settings. Keys are
 * inline, so the files can be moved. The authority's key is discarded after signing.
 */
export async function ensureSecurityFiles(
  directory: string,
  extraHosts: readonly string[] = [],
): Promise<string[]> {
  const files = securityFiles(directory)
  if (!existsSync(files.server)) {
    const contents = await generate(['localhost', '127.0.0.1', '::1', ...extraHosts])
    withFileErrors(`Cannot write to ${directory}`, () => {
      mkdirSync(directory, { recursive: true })
      writeFileSync(files.ca, contents.ca)
      for (const name of ['client', 'kcat', 'server'] as const) {
        writeFileSync(files[name], propertiesOf(contents[name]), { mode: 0o600 })
      }
    })
  }
  const text = withFileErrors(`Cannot read ${files.server}`, () =>
    readFileSync(files.server, 'utf8'),
  )
  return text.trimEnd().split('\n')
}

/** The commands with which each kind of client logs in as the administrator. */
export function clientCommands(directory: string, bootstrap: string) {
  const files = securityFiles(directory)
  const [ca, client, kcat] = [files.ca, files.client, files.kcat].map(shellWord)
  return {
    naru: `export NARU_BOOTSTRAP=${bootstrap} NARU_COMMAND_CONFIG=${client}`,
    kcat: `kcat -F ${kcat} -X ssl.ca.location=${ca} -b ${bootstrap} -L`,
    java: `kafka-topics.sh --command-config ${client} --bootstrap-server ${bootstrap} --list`,
  }
}

/** The password that {@link writeLogin} has stored in `directory`, if any. */
export function readPassword(directory: string): string | undefined {
  const { password: file } = securityFiles(directory)
  if (!existsSync(file)) return undefined
  return withFileErrors(`Cannot read ${file}`, () => readFileSync(file, 'utf8').trim()) || undefined
}

/** Writes the settings of one user. Of `ssl`, only the authority is copied, never a private key. */
export function writeLogin(
  directory: string,
  { user, password, ssl, sasl }: { user: string; password: string } & SecurityOptions,
): void {
  const files = securityFiles(directory)
  const { ca, checkHostname, cipherSuites } = typeof ssl === 'object' ? ssl : {}
  const properties = {
    'security.protocol': ssl ? 'SASL_SSL' : 'SASL_PLAINTEXT',
    // Many clusters enable only the mechanism that their administrator uses.
    'sasl.mechanism': sasl?.mechanism === 'SCRAM-SHA-512' ? sasl.mechanism : mechanism,
    'sasl.jaas.config': jaasConfig(user, password),
    ...(ca && trustOf(String(ca))),
    ...(cipherSuites && { 'ssl.cipher.suites': cipherSuites.join() }),
    ...(checkHostname === false && { 'ssl.endpoint.identification.algorithm': 'none' }),
  }
  withFileErrors(`Cannot write to ${directory}`, () => {
    mkdirSync(directory, { recursive: true })
    if (readPassword(directory) !== password) {
      writeFileSync(files.password, password, { mode: 0o600, flush: true })
    }
    writeFileSync(files.client, propertiesOf(properties), { mode: 0o600 })
    if (ca) writeFileSync(files.ca, ca)
  })
}

const jaasConfig = (username: string, password: string) =>
  `org.apache.kafka.common.security.scram.ScramLoginModule required username="${username}" password="${password}";`

const trustOf = (ca: string) => ({
  'ssl.truststore.type': 'PEM',
  'ssl.truststore.certificates': ca,
})

async function generate(hosts: readonly string[]) {
  const { issueCertificate } = await import('@naru/platform/tls')
  const authority = issueCertificate({ commonName: 'Naru development CA' })
  const broker = issueCertificate({ commonName: 'broker', hosts }, authority)
  const passwords = { admin: newPassword(), broker: newPassword() }
  const login = { 'security.protocol': 'SASL_SSL', 'sasl.mechanism': mechanism }
  return {
    ca: authority.cert,
    client: {
      ...login,
      'sasl.jaas.config': jaasConfig('admin', passwords.admin),
      ...trustOf(authority.cert),
    },
    kcat: { ...login, 'sasl.username': 'admin', 'sasl.password': passwords.admin },
    server: {
      'listener.security.protocol.map': 'CONTROLLER:SSL',
      'sasl.enabled.mechanisms': `${mechanism},SCRAM-SHA-512,PLAIN`,
      'sasl.jaas.config': jaasConfig('broker', passwords.broker),
      'naru.bootstrap.users': `admin:${passwords.admin},broker:${passwords.broker}`,
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users': 'User:admin',
      'ssl.keystore.key': broker.key,
      'ssl.keystore.certificate.chain': broker.cert,
      'ssl.truststore.certificates': authority.cert,
    },
  }
}

export function newPassword(): string {
  return randomBytes(18).toString('base64url')
}

function propertiesOf(properties: Readonly<Record<string, string>>): string {
  const escaped = (value: string) => value.trim().replace(/\r?\n/g, '\\n')
  return Object.entries(properties)
    .map(([name, value]) => `${name}=${escaped(value)}\n`)
    .join('')
}
