/** Kafka's `ssl.*` keys, for the connectors that make their own TLS connections. */
import { type KeyMaterial, KeyMaterialError, readKeyMaterial } from '@naru/platform/key-material'
import { type TrustOptions, trustOptions } from '@naru/platform/trust'
import { ignoredKeys } from './config.ts'
import type { TaskContext } from './connector.ts'
import { ConnectError } from './errors.ts'

/** @param javaPrefix Precedes the names in the Java connector, as in `https.`. */
export function keyStoreKeys(javaPrefix: string) {
  const key = <Type extends 'string' | 'password'>(name: string, type: Type, text: string) =>
    ({ type, default: '', aliases: [`${javaPrefix}ssl.${name}`], documentation: text }) as const
  return {
    'ssl.truststore.certificates': key(
      'truststore.certificates',
      'string',
      "The trusted certificates as PEM. Default: Node's.",
    ),
    'ssl.truststore.location': key(
      'truststore.location',
      'string',
      'A PEM, PKCS#12 or JKS file with the trusted certificates.',
    ),
    'ssl.truststore.password': key('truststore.password', 'password', 'Opens the trust store.'),
    'ssl.keystore.location': key(
      'keystore.location',
      'string',
      "A PEM, PKCS#12 or JKS file with the client's key and certificate.",
    ),
    'ssl.keystore.password': key('keystore.password', 'password', 'Opens the key store.'),
    'ssl.key.password': key('key.password', 'password', 'Decrypts a PEM or JKS key.'),
    ...ignoredKeys(
      'Stores are recognized by their content, and TLS 1.2 or 1.3 is negotiated.',
      `${javaPrefix}ssl.truststore.type`,
      `${javaPrefix}ssl.keystore.type`,
      `${javaPrefix}ssl.protocol`,
    ),
  }
}

type StoreKeys = ReturnType<typeof keyStoreKeys>

/**
 * Returns the options of `tls.connect`.
 * @throws ConnectError if a store is unreadable, or outside the worker's allowed directories.
 */
export async function loadKeyStores({
  config,
  resolvePath,
}: Pick<TaskContext<StoreKeys>, 'config' | 'resolvePath'>): Promise<KeyMaterial & TrustOptions> {
  const settings: Record<string, unknown> = { ...config }
  for (const key of ['ssl.truststore.location', 'ssl.keystore.location'] as const) {
    if (config[key] !== '') settings[key] = await resolvePath(config[key])
  }
  try {
    const stores = readKeyMaterial((name) => (settings[name] as string | undefined) || undefined)
    return { ...stores, ...trustOptions(stores.ca) }
  } catch (cause) {
    throw cause instanceof KeyMaterialError ? new ConnectError(cause.message, { cause }) : cause
  }
}
