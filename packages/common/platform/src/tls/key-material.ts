/** Reads Kafka's `ssl.*` settings (KIP-651). Stores are recognized by content, not by type. */
import { createPrivateKey, X509Certificate } from 'node:crypto'
import { readFileSync, statSync } from 'node:fs'
import { pkcs12ToPem } from './pkcs12.ts'

/** PEM text, as `node:tls` takes it. */
export interface KeyMaterial {
  /** The private key, unencrypted. */
  readonly key?: string
  /** The certificate of `key`, followed by its chain. */
  readonly cert?: string
  /** Undefined to trust the system's authorities. */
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

const jksMagic = 0xfeedfeed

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

/** Changes when a store's file is rewritten or replaced, also through a symbolic link. */
export function keyMaterialVersion(get: SettingLookup): string {
  const versions = ['keystore', 'truststore'].map((store) => {
    try {
      const { ino, size, ctimeMs } = statSync(get(`ssl.${store}.location`) ?? '')
      return [ino, size, ctimeMs]
    } catch {
      return 'unavailable'
    }
  })
  return versions.join()
}

function readStore(get: SettingLookup, store: string, inlineKeys: readonly string[]) {
  const inlineKey = inlineKeys.find(get)
  if (inlineKey) return { setting: inlineKey, pem: inlineKeys.map(get).join('\n') }
  const setting = `ssl.${store}.location`
  const path = get(setting)
  if (!path) return undefined
  const pem = attempt(setting, () => {
    const bytes = readFileSync(path)
    if (bytes.includes('-----BEGIN ')) return bytes.toString()
    if (bytes.length >= 4 && bytes.readUInt32BE() === jksMagic) {
      const command = `keytool -importkeystore -srckeystore ${path} -destkeystore ${store}.p12 -deststoretype PKCS12`
      throw new Error(`JKS is not supported; convert the file with ${command}`)
    }
    return pkcs12ToPem(bytes, get(`ssl.${store}.password`) ?? '')
  })
  return { setting, pem }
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

function certificatesOf(pem: string): X509Certificate[] {
  const blocks = blocksOf(pem, 'CERTIFICATE')
  if (blocks.length === 0) throw new Error('it must contain a certificate')
  return blocks.map((block) => new X509Certificate(block))
}

/** Restores the line breaks that a properties file removes from a continued value. */
function blocksOf(pem: string, label: string): string[] {
  const blocks = pem.matchAll(/(-----BEGIN ([A-Z ]+)-----)(.*?)(-----END \2-----)/gs)
  return [...blocks]
    .filter(([, , type]) => type?.endsWith(label))
    .map(([block, begin, , body = '', end]) => {
      const hasHeaders = body.includes(':')
      const lines = body.replace(/\s/g, '').replace(/.{1,64}/g, '$&\n')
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
