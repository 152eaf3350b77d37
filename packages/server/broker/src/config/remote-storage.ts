/** Resolves `naru.remote.storage.*`. Errors do not quote URLs, which may contain a password. */
import { type BrokerKeyName, ConfigError } from '@naru/model'
import type { SourcedSetting } from './addresses.ts'

export type StoreLocation = DirectoryLocation | S3Location

export interface DirectoryLocation {
  readonly type: 'file'
  readonly path: string
}

export interface S3Location {
  readonly type: 's3'
  readonly bucket: string
  /** Empty, or ends with a slash. */
  readonly prefix: string
  readonly endpoint: string | undefined
  readonly region: string | undefined
  readonly isPathStyle: boolean
  readonly credentials: { accessKeyId: string; secretAccessKey: string } | undefined
  readonly encryption: { algorithm: 'AES256' | 'aws:kms'; kmsKeyId: string | undefined } | undefined
  /** Undefined for the standard class. */
  readonly storageClass: string | undefined
}

type GetSetting = (name: BrokerKeyName) => SourcedSetting

const s3Url = /^s3:\/\/([a-zA-Z0-9][\w.-]*)((?:\/(?!\.\.?(?:\/|$))[\w!.*'()=+-]+)*)\/?$/

/** Returns undefined if there is no URL. A dedicated controller needs none. Throws ConfigError. */
export function resolveStoreLocation(
  getSetting: GetSetting,
  isController: boolean,
): StoreLocation | undefined {
  const url = getSetting('naru.remote.storage.url')
  const enable = getSetting('remote.log.storage.system.enable')
  const byDefault = getSetting('naru.remote.storage.default.enable')
  if (byDefault.text === 'true' && enable.text !== 'true' && !isController)
    throw invalid(byDefault, `needs ${enable.name}=true`)
  if (url.text === '') {
    if (enable.text !== 'true' || isController) return undefined
    throw invalid(enable, `needs ${url.name}, as s3://bucket/prefix or file:///directory`)
  }
  const encryption = getSetting('naru.remote.storage.s3.encryption')
  const storageClass = getSetting('naru.remote.storage.s3.storage.class')
  if (/^file:\/\/\/[^?#]+$/.test(url.text)) {
    if (encryption.text !== '') throw invalid(encryption, `needs an s3: URL in ${url.name}`)
    if (storageClass.text !== 'STANDARD')
      throw invalid(storageClass, `needs an s3: URL in ${url.name}`)
    return { type: 'file', path: pathOf(url) }
  }
  const [, bucket, path] = s3Url.exec(url.text) ?? []
  if (bucket === undefined)
    throw invalid(url, 'must have the form s3://bucket/prefix or file:///directory')
  return {
    type: 's3',
    bucket,
    prefix: path ? `${path.slice(1)}/` : '',
    endpoint: endpointOf(getSetting('naru.remote.storage.s3.endpoint')),
    region: getSetting('naru.remote.storage.s3.region').text || undefined,
    isPathStyle: getSetting('naru.remote.storage.s3.path.style.access.enabled').text === 'true',
    credentials: credentialsOf(getSetting),
    encryption: encryptionOf(encryption),
    storageClass: storageClass.text === 'STANDARD' ? undefined : storageClass.text,
  }
}

function encryptionOf({ text }: SourcedSetting): S3Location['encryption'] {
  if (text === '') return undefined
  const kmsKeyId = text.slice('sse-kms:'.length) || undefined
  return { algorithm: text === 'sse-s3' ? 'AES256' : 'aws:kms', kmsKeyId }
}

function pathOf(url: SourcedSetting): string {
  try {
    return decodeURIComponent(url.text.slice('file://'.length)).replace(/(?<=.)\/+$/, '')
  } catch {
    throw invalid(url, 'must write a percent sign as %25')
  }
}

function endpointOf(setting: SourcedSetting): string | undefined {
  if (setting.text === '') return undefined
  if (/^https?:\/\/[^@?#]+$/.test(setting.text) && URL.canParse(setting.text)) return setting.text
  throw invalid(setting, 'must be an http: or https: URL without credentials or a query')
}

function credentialsOf(getSetting: GetSetting): S3Location['credentials'] {
  const id = getSetting('naru.remote.storage.s3.access.key.id')
  const secret = getSetting('naru.remote.storage.s3.secret.access.key')
  if (id.text === '' && secret.text === '') return undefined
  if (id.text === '') throw invalid(secret, `needs ${id.name}`)
  if (secret.text === '') throw invalid(id, `needs ${secret.name}`)
  return { accessKeyId: id.text, secretAccessKey: secret.text }
}

function invalid({ name, where }: SourcedSetting, expectation: string): ConfigError {
  return new ConfigError('NARU-CFG-003', { message: `${name} ${expectation}`, where })
}
