/** Reads Kafka's `ssl.*` settings (KIP-651). Stores are recognized by content, not by type. */
import { createPrivateKey, X509Certificate } from 'node:crypto'
import { readFileSync, statSync } from 'node:fs'
import { createRequire } from 'node:module'
import { pkcs12ToPem } from './pkcs12.ts'

/** PEM text, as `node:tls` takes it. */
export interface KeyMaterial {
  /** The private key, unencrypted. */
  readonly key?: string
  /** The certificate of `key`, followed by its chain. */
  readonly cert?: string
  /** Undefined to trust the system's authorities. Pass it through `trustOptions`. */
  readonly ca?: string
}

/** Returns the value of a key, or undefined if it is unset. */
export type SettingLookup = (name: string) => string | undefined

/** The message names `setting` and never contains a secret. */
export class KeyMaterialError extends Error {
  override readonly name = 'KeyMaterialError'
  readonly setting: string

  constructor(setting: string, cause: unknown) {
    super(`Cannot load ${setting}: ${cause instanceof Error ? cause.message : cause}`, { cause })
    this.setting = setting
  }
}

const magicNumbers = { jks: 'feedfeed', jceks: 'cececece' }

/** The settings that hold or open a store. */
const secretSettings = [
  'ssl.keystore.key',
  'ssl.keystore.certificate.chain',
  'ssl.truststore.certificates',
  'ssl.keystore.password',
  'ssl.truststore.password',
  'ssl.key.password',
]

/** A client checks its files at most this often, however many requests it sends. */
const followIntervalMs = 1_000

type Store = 'keystore' | 'truststore'

/** @throws KeyMaterialError */
export function readKeyMaterial(get: SettingLookup): KeyMaterial {
  const keystore = readStore(get, 'keystore', [
    'ssl.keystore.key',
    'ssl.keystore.certificate.chain',
  ])
  const truststore = readStore(get, 'truststore', ['ssl.truststore.certificates'])
  return {
    ...(keystore && attempt(keystore.setting, () => keyPairOf(keystore.pem, get))),
    ...(truststore && {
      ca: attempt(truststore.setting, () => certificatesOf(truststore.pem).join('')),
    }),
  }
}

/** Changes with the settings, and when a store's file or its symbolic link is replaced. */
export function keyMaterialVersion(get: SettingLookup): string {
  const files = ['keystore', 'truststore'].map((store) =>
    fileVersion(get(`ssl.${store}.location`) ?? ''),
  )
  return JSON.stringify([files, secretSettings.map((name) => get(name))])
}

/** Changes when the file is rewritten or replaced, also through a symbolic link. */
export function fileVersion(path: string | URL): string {
  try {
    const stats = statSync(path)
    // A second read of a pipe would block.
    return stats.isFIFO() ? 'pipe' : [stats.ino, stats.size, stats.ctimeMs].join()
  } catch {
    return 'unavailable'
  }
}

/** Describes why the certificate of `key` is not valid at the time, if it is not. */
export function validityProblem({ cert }: KeyMaterial, nowMs: number): string | undefined {
  if (cert === undefined) return undefined
  const { validFrom, validTo } = new X509Certificate(cert)
  const [from, to] = [new Date(validFrom), new Date(validTo)]
  if (nowMs < from.getTime()) return `the certificate is not valid before ${from.toISOString()}`
  return nowMs > to.getTime() ? `the certificate expired at ${to.toISOString()}` : undefined
}

/**
 * Returns a function for the current keys of a client. The result is the same object until the
 * files change, and also while they are unreadable or their certificate is not valid.
 *
 * @throws KeyMaterialError if the files are unreadable now.
 */
export function followKeyMaterial(get: SettingLookup): () => KeyMaterial {
  let version = keyMaterialVersion(get)
  let current = readKeyMaterial(get)
  let checkedAtMs = performance.now()
  return () => {
    if (performance.now() - checkedAtMs < followIntervalMs) return current
    try {
      const latest = keyMaterialVersion(get)
      const next = latest === version ? undefined : readKeyMaterial(get)
      if (next && validityProblem(next, Date.now()) === undefined)
        [current, version] = [next, latest]
    } catch {
      // The files may be in the middle of their replacement.
    }
    checkedAtMs = performance.now()
    return current
  }
}

function readStore(get: SettingLookup, store: Store, inlineKeys: readonly string[]) {
  const inlineKey = inlineKeys.find(get)
  if (inlineKey) return { setting: inlineKey, pem: inlineKeys.map(get).join('\n') }
  const setting = `ssl.${store}.location`
  const path = get(setting)
  if (!path) return undefined
  const pem = attempt(setting, () => {
    const bytes = readFileSync(path)
    const magic = bytes.toString('hex', 0, 4)
    if (magic === magicNumbers.jks) return jksToPem(bytes, store, get)
    if (bytes.includes('-----BEGIN ')) return bytes.toString()
    if (magic === magicNumbers.jceks) {
      const command = `keytool -importkeystore -srckeystore ${path} -destkeystore ${store}.p12 -deststoretype PKCS12`
      throw new Error(`JCEKS is not supported; convert the file with ${command}`)
    }
    return pkcs12ToPem(bytes, get(`ssl.${store}.password`) ?? '', {
      isTruststore: store === 'truststore',
    })
  })
  return { setting, pem }
}

/**
 * Returns what Java uses of a JKS file: a keystore's first key with its chain, or a truststore's
 * certificates, including that of each key. Without a password, the checksum is not verified.
 */
function jksToPem(bytes: Buffer, store: Store, get: SettingLookup): string {
  const { decrypt, parseJks }: typeof import('jks-js') = createRequire(import.meta.url)('jks-js')
  const password = get(`ssl.${store}.password`) ?? ''
  const pemOf = ({ value }: { value: Buffer }) => new X509Certificate(value).toString()
  const entries = explain(`the file is corrupt, or ssl.${store}.password is wrong`, () =>
    parseJks(bytes, password),
  )
  if (store === 'truststore') {
    const trusted = entries.flatMap(
      (entry) => ('chain' in entry ? entry.chain[0] : entry.cert) ?? [],
    )
    return trusted.map(pemOf).join('')
  }
  const entry = entries.find((candidate) => 'chain' in candidate)
  if (entry === undefined) return ''
  const key = explain(
    `key ${entry.alias} is not an RSA or EC key, or ssl.key.password is wrong`,
    () => decrypt(entry.protectedPrivateKey, get('ssl.key.password') || password),
  )
  return key + entry.chain.map(pemOf).join('')
}

function explain<T>(problem: string, read: () => T): T {
  try {
    return read()
  } catch (cause) {
    throw new Error(problem, { cause })
  }
}

function keyPairOf(pem: string, get: SettingLookup): KeyMaterial {
  const [block] = blocksOf(pem, 'PRIVATE KEY')
  if (block === undefined) throw new Error('it must contain a private key')
  const key = createPrivateKey({ key: block, passphrase: get('ssl.key.password') ?? '' })
  const certificates = certificatesOf(pem)
  const leaf = certificates.find((certificate) => certificate.checkPrivateKey(key))
  if (leaf === undefined) throw new Error('no certificate matches the private key')
  return {
    key: key.export({ type: 'pkcs8', format: 'pem' }).toString(),
    cert: [leaf, ...certificates.filter((certificate) => certificate !== leaf)].join(''),
  }
}

export function certificatesOf(pem: string): X509Certificate[] {
  const blocks = blocksOf(pem, 'CERTIFICATE')
  if (blocks.length === 0) throw new Error('it must contain a certificate')
  return blocks.map((block) => new X509Certificate(block))
}

/** Restores the line breaks that a properties file has removed, or that a variable spells `\n`. */
function blocksOf(pem: string, label: string): string[] {
  const blocks = pem.matchAll(/(-----BEGIN ([A-Z ]+)-----)(.*?)(-----END \2-----)/gs)
  return [...blocks]
    .filter(([, , type]) => type?.endsWith(label))
    .map(([block, begin, , body = '', end]) => {
      const hasHeaders = body.includes(':')
      const lines = body.replace(/\s|\\n/g, '').replace(/.{1,64}/g, '$&\n')
      return hasHeaders ? block : `${begin}\n${lines}${end}\n`
    })
}

function attempt<T>(setting: string, read: () => T): T {
  try {
    return read()
  } catch (error) {
    throw new KeyMaterialError(setting, error)
  }
}
