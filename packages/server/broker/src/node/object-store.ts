import type { ObjectStore } from '@naru/base'
import { ConfigError } from '@naru/model'
import { foregroundClock, nodeFileSystem, systemRandom } from '@naru/platform'
import { importOptional } from '@naru/platform/optional-packages'
import { DirectoryStore, logsRoot } from '@naru/tiering'
import type { BrokerConfig } from '../config/config.ts'
import type { SecretWatch } from '../security/secret-watch.ts'

const where = 'naru.remote.storage.url'
/** Amazon S3 bills a smaller object of an infrequent-access class at this size. */
const minBilledBytes = 128 << 10

/**
 * Opens the store at `naru.remote.storage.url`, even if tiered storage is disabled. Sends no
 * request. A call in flight keeps the process alive.
 *
 * @throws ConfigError if there is no URL, or the package that it needs is not installed.
 */
export async function openObjectStore(
  config: BrokerConfig,
  secrets?: SecretWatch,
): Promise<ObjectStore & AsyncDisposable> {
  const location = config.storeLocation
  const timeoutMs = config.get('naru.remote.storage.request.timeout.ms')
  if (location === undefined)
    throw new ConfigError('NARU-CFG-003', { message: `${where} must be set`, where: 'default' })
  if (location.type === 'file') {
    const platform = { fileSystem: nodeFileSystem, clock: foregroundClock, random: systemRandom }
    return new DirectoryStore({ ...platform, root: location.path, timeoutMs })
  }
  const message = 'An s3: URL needs the AWS SDK, which is not installed'
  const { S3Store } = await importOptional(
    { name: '@naru/s3-store', importer: import.meta.url },
    () => import('@naru/s3-store'),
    (hint) => new ConfigError('NARU-CFG-002', { message, where, hint }),
  )
  // Small segments and backups may be replaced before the minimum duration that a class bills.
  const minBytes = Math.max(minBilledBytes, config.get('naru.remote.storage.segment.bytes') / 2)
  const { storageClass: name } = location
  const storageClass = name === undefined ? undefined : { name, prefix: logsRoot, minBytes }
  const store = new S3Store({ ...location, storageClass, timeoutMs }, foregroundClock)
  secrets?.add({
    async update({ storeLocation }) {
      if (storeLocation?.type === 's3' && storeLocation.credentials)
        store.useCredentials(storeLocation.credentials)
    },
  })
  return store
}
