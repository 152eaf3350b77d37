/** The dependencies of a `LeaderRemoteLog`. All partitions of a broker share the semaphores. */
import type { Semaphore } from '@naru/async'
import type { Logger } from '@naru/base'
import type { RemoteLogStart } from '@naru/replicas'
import type { Bucket, Leadership, ManifestRegistry, StartOffsetRegistry } from '../ports.ts'
import type { RemoteQuota } from '../quotas/remote-quota.ts'
import type { RemoteLogReaderOptions } from '../reads/remote-log-reader.ts'
import type { UploaderOptions } from './uploader.ts'

export interface LeaderRemoteLogOptions
  extends Omit<UploaderOptions, 'signal' | 'source'>,
    RemoteLogStart {
  readonly bucket: Bucket
  readonly manifests: ManifestRegistry
  readonly startOffsets: StartOffsetRegistry
  readonly leadership: Leadership
  readonly logger: Logger
  /** Bounds the claims and sweeps of this broker, of which a failover starts thousands. */
  readonly requests: Semaphore
  /** Bounds this broker's metadata commands, which may wait for a controller. */
  readonly commands: Semaphore
  readonly merges: Semaphore
  readonly cache: RemoteLogReaderOptions['cache']
  readonly readers: RemoteLogReaderOptions['readers']
  readonly fetchQuota?: RemoteQuota | undefined
  readonly onFatal: (error: unknown) => void
}
