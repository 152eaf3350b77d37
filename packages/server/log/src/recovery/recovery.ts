/**
 * Startup recovery of a log directory: replays the journal's rounds from where the checkpoint file
 * says, and writes a new checkpoint with the run id of this startup.
 *
 * The same steps handle a clean shutdown, a crash and a power loss, and may be interrupted at any
 * point. The journal is replayed even into segments that look complete, because their data may
 * exist only in the page cache. See "Recovery" in docs/internals/JOURNAL.md.
 */

import { mapConcurrently } from '@naru/async'
import { type FileSystem, type Logger, max, min } from '@naru/base'
import { readFileIfPresent, replaceFile } from '../atomic-file.ts'
import { finishSwaps } from '../compaction/swap-names.ts'
import { isFromCrashedRun } from '../directories/log-identity.ts'
import {
  type FutureDirectory,
  listPartitions,
  type Ownership,
  type PartitionDirectory,
} from '../directories/partition-directories.ts'
import {
  checkpointName,
  type DirectoryCheckpoint,
  decodeCheckpoint,
  encodeCheckpoint,
  isCheckpointDamaged,
  type LogCheckpoint,
} from '../journal/checkpoint.ts'
import { type ChainStart, type ReplayTarget, replayChain } from '../journal/journal-chain.ts'
import { listJournalFiles } from '../journal/journal-files.ts'
import { RetainedRounds } from '../journal/retained-rounds.ts'
import type { OpenFiles } from '../open-files.ts'
import { join } from '../paths.ts'
import { LogRecovery, type RecoveredLog } from './log-recovery.ts'

const parallelLogs = 16
/** After this many consecutive restarts without a flush, recovery flushes synchronously. */
const maxPreviousRuns = 8

export interface RecoveredDirectory {
  readonly logs: readonly RecoveredLog[]
  /** How the previous run ended. */
  readonly kind: 'new' | 'clean' | 'crash' | 'unknown'
  /** See {@link LogDirectory}. */
  readonly hasMissingLogs: boolean
  /** Directories of deleted logs. Safe to remove, because the new checkpoint omits them. */
  readonly deleted: readonly string[]
  readonly futures: readonly FutureDirectory[]
  /** Rounds of previous runs that are not flushed yet. */
  readonly retained: RetainedRounds
}

/** Recovery progress, counted in logs. */
export interface RecoveryProgress {
  readonly total: number
  readonly recovered: number
}

export interface RecoveryOptions {
  readonly fileSystem: FileSystem
  readonly openFiles: OpenFiles
  readonly path: string
  readonly journalPath: string
  /** The id of the new run. */
  readonly runId: Buffer
  readonly logger: Logger
  readonly isAssigned?: Ownership['isAssigned']
  readonly onRecovering?: (progress: RecoveryProgress) => void
}

export async function recoverDirectory(options: RecoveryOptions): Promise<RecoveredDirectory> {
  const { fileSystem, path, journalPath, onRecovering = () => {} } = options
  const checkpoint = await readCheckpoint(options)
  const checkpointedLogs = new Map(checkpoint?.logs.map((log) => [log.logId.toString('hex'), log]))
  const { partitions, deleted, futures, hasMissingLogs } = await findLogs(
    options,
    checkpoint,
    checkpointedLogs,
  )
  const logs = new Map<string, LogRecovery>()
  for (const partition of partitions) {
    const checkpointed = checkpointedLogs.get(partition.identity.logId)
    logs.set(partition.identity.logId, new LogRecovery(options, partition, checkpointed))
  }
  const kind = await classifyStartup(fileSystem, { checkpoint, journalPath, partitions })
  if (kind === 'unknown') {
    const hint =
      'The logs are scanned and count as incomplete. A partition without another replica needs `naru partition elect --unclean`'
    options.logger.error('checkpoint-lost', { file: join(path, checkpointName), hint })
  }
  const recoveries = [...logs.values()]
  const progress = { total: recoveries.length, recovered: 0 }
  onRecovering({ ...progress })
  let retained = new RetainedRounds()
  if (kind === 'crash') {
    await mapConcurrently(recoveries, parallelLogs, (log) => log.checkEnd())
    retained = await replayJournal(options, checkpoint as DirectoryCheckpoint, logs)
  }
  const mayDeferFlush = retained.runCount <= maxPreviousRuns
  await mapConcurrently(recoveries, parallelLogs, async (log) => {
    await log.finish(log.isImported(checkpoint) ? 'unknown' : kind, { mayDeferFlush })
    progress.recovered++
    onRecovering({ ...progress })
  })
  const isIncomplete = kind === 'unknown' || checkpoint?.hasMissingLogs === true || hasMissingLogs
  const recovered = {
    logs: recoveries.map((log) => log.result()),
    hasMissingLogs: isIncomplete,
    retained,
  }
  await storeCheckpoint(options, recovered)
  return { ...recovered, kind, deleted, futures }
}

/** Finds the logs that the directory owns, and completes their interrupted compactions. */
async function findLogs(
  { fileSystem, path, logger, isAssigned = () => true }: RecoveryOptions,
  checkpoint: DirectoryCheckpoint | undefined,
  checkpointedLogs: ReadonlyMap<string, LogCheckpoint>,
) {
  const ownership: Ownership = {
    isCheckpointed: (logId) => checkpointedLogs.has(logId),
    isNew: (identity) => isFromCrashedRun(identity, checkpoint),
    isAssigned,
  }
  const { partitions, futures, quarantined, deleted, ignored, accessError } = await listPartitions(
    fileSystem,
    path,
    ownership,
  )
  const existingIds = new Set([...quarantined, ...partitions.map(({ identity }) => identity.logId)])
  const hasMissingLogs = [...checkpointedLogs].some(
    ([id, log]) => !existingIds.has(id) && !log.isResetting,
  )
  // A log that seems missing may only be unreadable. Going on would discard its journal entries.
  if (hasMissingLogs && accessError !== undefined) throw accessError
  if (ignored.length > 0) logger.warn('log-unidentified', { directory: path, ignored })
  const owned = [...partitions]
  await mapConcurrently(partitions.entries(), parallelLogs, async ([index, log]) => {
    const fileNames = await finishSwaps(fileSystem, log.path, log.fileNames)
    owned[index] = { ...log, fileNames }
  })
  return { partitions: owned, deleted, futures, hasMissingLogs }
}

async function readCheckpoint({
  fileSystem,
  path,
  logger,
}: RecoveryOptions): Promise<DirectoryCheckpoint | undefined> {
  const file = join(path, checkpointName)
  const bytes = await readFileIfPresent(fileSystem, file)
  if (bytes === undefined) return undefined
  if (isCheckpointDamaged(bytes)) logger.warn('checkpoint-damaged', { file })
  return decodeCheckpoint(bytes)
}

async function classifyStartup(
  fileSystem: FileSystem,
  state: {
    checkpoint: DirectoryCheckpoint | undefined
    journalPath: string
    partitions: readonly PartitionDirectory[]
  },
): Promise<RecoveredDirectory['kind']> {
  if (state.checkpoint !== undefined) return state.checkpoint.isClean ? 'clean' : 'crash'
  const journalFiles = await listJournalFiles(fileSystem, state.journalPath)
  return journalFiles.length === 0 && state.partitions.length === 0 ? 'new' : 'unknown'
}

/** Replays the journal into the segments, oldest run first. */
async function replayJournal(
  { fileSystem, journalPath, logger }: RecoveryOptions,
  checkpoint: DirectoryCheckpoint,
  logs: Map<string, LogRecovery>,
): Promise<RetainedRounds> {
  const replay = replayInto(logs)
  const retained = new RetainedRounds(runsOf(checkpoint)[0]?.first.lsn)
  for (const run of runsOf(checkpoint)) {
    const { locations, missingLsn, isCorrupt } = await replayChain(
      fileSystem,
      journalPath,
      run,
      replay,
    )
    logger.info('journal-replayed', { from: run.first.lsn, to: missingLsn - 1n, isCorrupt })
    if (isCorrupt) {
      // The lost round may have contained data of any journaled log.
      for (const log of logs.values()) if (log.flushMode === 'ack') log.markCorrupt()
      return new RetainedRounds(max(missingLsn, checkpoint.durableLsn + 1n))
    }
    for (const location of locations) retained.add(location)
    retained.endRun(run.runId)
  }
  return retained
}

/** Routes entries to their logs, which are written in parallel. */
function replayInto(logs: ReadonlyMap<string, LogRecovery>): ReplayTarget {
  const pendingLogs = new Set<LogRecovery>()
  return {
    apply(entry, lsn) {
      const log = logs.get(entry.logId.toString('hex'))
      if (log === undefined) return
      log.enqueue(entry, lsn)
      pendingLogs.add(log)
    },
    async write() {
      await mapConcurrently(pendingLogs, parallelLogs, (log) => log.write())
      pendingLogs.clear()
    },
  }
}

function runsOf({ previousRuns, runId, first, durableLsn }: DirectoryCheckpoint): ChainStart[] {
  const previous = previousRuns.map((run) => ({ ...run, durableLsn: run.endLsn - 1n }))
  return [...previous, { runId, first, durableLsn }]
}

/** Writes the checkpoint of the new run, before its first round. */
async function storeCheckpoint(
  { fileSystem, path, runId }: RecoveryOptions,
  {
    logs: recovered,
    hasMissingLogs,
    retained,
  }: Pick<RecoveredDirectory, 'logs' | 'hasMissingLogs' | 'retained'>,
): Promise<void> {
  const { nextLsn } = retained
  const coveredLsn = nextLsn - 1n
  const logs: LogCheckpoint[] = recovered.map((log) => ({
    logId: Buffer.from(log.identity.logId, 'hex'),
    ...(log.unflushed?.recoveryPoint ?? { ...log.end, coveredLsn }),
    logStartOffset: log.logStartOffset,
    cleanOffset: log.cleanOffset,
    compactedOffset: log.compactedOffset,
    flushMode: log.flushMode,
    isCorrupt: log.isCorrupt,
  }))
  const firstLsn = recovered.reduce(
    (lowest, { unflushed }) => min(lowest, unflushed?.firstLsn ?? lowest),
    nextLsn,
  )
  retained.release(firstLsn)
  await replaceFile(
    fileSystem,
    join(path, checkpointName),
    encodeCheckpoint({
      previousRuns: retained.previousRunsFrom(firstLsn),
      runId,
      first: { lsn: nextLsn, fileNumber: 0, position: 0 },
      durableLsn: coveredLsn,
      isClean: false,
      hasMissingLogs,
      logs,
    }),
  )
}
