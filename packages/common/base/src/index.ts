export { AdaptiveTimeout } from './adaptive-timeout.ts'
export { loadAddon, watchAddonFailures } from './addons.ts'
export { AssertionError, assert, crashOnAssertion, isAssertionFailure } from './assert.ts'
export type { AuditCaller, AuditDetails, AuditEvent, AuditLog } from './audit-log.ts'
export { maxAuditTextLength, noAuditLog, RateLimitedAuditLog } from './audit-log.ts'
export { type BackoffPolicy, backoffMs } from './backoff.ts'
export { clamp, max, min } from './bigints.ts'
export { firstIndexWhere } from './binary-search.ts'
export { BufferPool } from './buffer-pool.ts'
export { ByteReader, DecodeError } from './byte-reader.ts'
export type {
  Address,
  ByteServer,
  ByteSocket,
  ByteTransport,
  CertificateSubject,
} from './byte-transport.ts'
export { TransportError } from './byte-transport.ts'
export { ByteWriter } from './byte-writer.ts'
export { capitalize } from './capitalize.ts'
export type { Clock, Timer } from './clock.ts'
export { agreedClock, type ClusterTime } from './cluster-time.ts'
export type { ConnectionQuota, TrackedConnection } from './connection-quota.ts'
export { admitSocket, unlimitedConnections } from './connection-quota.ts'
export { copyBytes } from './copy-bytes.ts'
export { crc32c } from './crc32c.ts'
export type { Cryptography, HashAlgorithm } from './cryptography.ts'
export {
  escapeFileName,
  hashedFileName,
  isHashedFileName,
  maxFileNameBytes,
  unescapeFileName,
} from './file-names.ts'
export type { DirectFile, File, FileSystem } from './file-system.ts'
export { FileSystemError } from './file-system.ts'
export { formatBytes } from './format-bytes.ts'
export { formatRate } from './format-rate.ts'
export { FrameSplitter } from './frame-splitter.ts'
export { readInt64BE, readInt64LE, writeInt64BE, writeInt64LE } from './int64.ts'
export { isLevelCorruption, maskLevelChecksum, scanLevelLog } from './level-corruption.ts'
export { LinkLog } from './link-log.ts'
export type { LogFields, Logger } from './logger.ts'
export { silentLogger } from './logger.ts'
export type { MemoryBound, MemoryProfile } from './memory-budget.ts'
export { deriveBounds, logMemoryBudget, requiredBytes } from './memory-budget.ts'
export { largeBufferBytes, type MemoryKind, type MemoryLease, MemoryPool } from './memory-pool.ts'
export type {
  AcceptStream,
  MessageNetwork,
  MessageServer,
  MessageStream,
  StreamClose,
  StreamService,
} from './message-network.ts'
export type {
  ByteRange,
  ListedObject,
  ObjectListing,
  ObjectStore,
  ObjectStoreErrorCode,
  StoredObject,
} from './object-store.ts'
export { maxKeysPerRequest, maxObjectBytes, ObjectStoreError } from './object-store.ts'
export { pluralize } from './pluralize.ts'
export { type Random, randomId } from './random.ts'
export { Scheduler } from './scheduler.ts'
export {
  anonymousPrincipal,
  principalShare,
  SharedLimit,
  type SharedLimitOptions,
} from './shared-limit.ts'
export { shellWord } from './shell-word.ts'
export { sleep } from './sleep.ts'
export type { EvictionCause, MemoryHolder } from './slow-client-monitor.ts'
export type { AttachedShard, ShardStatus, Supervisor } from './supervisor.ts'
export { TimeSlicer } from './time-slicer.ts'
export { TransientSet } from './transient-set.ts'
export { decodeUtf8, encodeUtf8 } from './utf8.ts'
export { unsignedVarintSize, zigzag, zigzag64 } from './varint.ts'
