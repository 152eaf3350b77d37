/**
 * The start of a log directory. The same steps follow a clean stop, a crash and a loss of power, and may be interrupted at any point. The
 * journal is written to the segments even where they look right, since the page cache may have data that the disk lacks.
 */
import { type FileSystem, type Logger, max, min } from '@naru/base'
import { readFileIfPresent, replaceFile } from '../atomic-file.ts'
import { finishSwaps } from '../compaction/swap-names.ts'
import {
  listPartitions,
  type Ownership,
  type PartitionFound,
} from '../directories/partition-directories.ts'
import {
  checkpointName,
  type DirectoryCheckpoint,
  decodeCheckpoint,
  encodeCheckpoint,
  type LogCheckpoint,
} from '../journal/checkpoint.ts'
import { type ChainStart, type Replay, replayChain } from '../journal/journal-chain.ts'
import { listJournalFiles } from '../journal/journal-files.ts'
import { KeptRounds } from '../journal/kept-rounds.ts'
import type { OpenFiles } from '../open-files.ts'
import { forEachParallel } from '../parallel.ts'
import { join } from '../paths.ts'
import { LogRecovery, type RecoveredLog } from './log-recovery.ts'

const parallelLogs = 16
/** After so many starts that came too soon for their logs to be flushed, one waits for that. */
const earlierRunsMax = 8

export interface RecoveredDirectory {
  readonly logs: readonly RecoveredLog[]
  /** What the start had to do, for the log. */
  readonly kind: 'new' | 'clean' | 'crash' | 'unknown'
  /** As in {@link LogDirectory}. */
  readonly lacksLogs: boolean
  /** Directories of deleted logs. The checkpoint does without them already, or the next start would miss them. */
  readonly deleted: readonly string[]
  /** Rounds of earlier processes that the logs still need. */
  readonly kept: KeptRounds
}

/** Progress of a start, in logs. */
export interface RecoveryProgress {
  readonly found: number
  readonly recovered: number
}

export interface RecoveryOptions {
  readonly fileSystem: FileSystem
  readonly openFiles: OpenFiles
  readonly path: string
  readonly journalPath: string
  /** Of the run that begins. */
  readonly runId: Buffer
  readonly logger: Logger
  readonly isAssigned?: Ownership['isAssigned']
  readonly onRecovering?: (progress: RecoveryProgress) => void
}

export async function recoverDirectory(options: RecoveryOptions): Promise<RecoveredDirectory> {
  const { fileSystem, path, journalPath, onRecovering = () => {} } = options
  const checkpoint = await readCheckpoint(fileSystem, path)
  const known = new Map(checkpoint?.logs.map((log) => [log.logId.toString('hex'), log]))
  const { partitions, deleted, hasMissingLogs } = await findLogs(options, known)
  const logs = new Map<string, LogRecovery>()
  for (const partition of partitions) {
    const stored = known.get(partition.identity.logId)
    logs.set(partition.identity.logId, new LogRecovery(options, partition, stored))
  }
  const kind = await kindOfStart(fileSystem, { checkpoint, journalPath, partitions })
  const all = [...logs.values()]
  const progress = { found: all.length, recovered: 0 }
  onRecovering({ ...progress })
  let kept = new KeptRounds()
  if (kind === 'crash') {
    await forEachParallel(all, parallelLogs, (log) => log.checkEnd())
    kept = await replayJournal(options, checkpoint as DirectoryCheckpoint, logs)
  }
  const mayStayUnflushed = kept.runCount <= earlierRunsMax
  await forEachParallel(all, parallelLogs, async (log) => {
    await log.finish(log.isImported(checkpoint) ? 'unknown' : kind, { mayStayUnflushed })
    progress.recovered++
    onRecovering({ ...progress })
  })
  const lacksLogs = kind === 'unknown' || checkpoint?.lacksLogs === true || hasMissingLogs
  const recovered = { logs: all.map((log) => log.result()), lacksLogs, kept }
  await storeCheckpoint(options, recovered)
  return { ...recovered, kind, deleted }
}

/** Finds the logs that the directory owns, and completes their interrupted compactions. */
async function findLogs(
  { fileSystem, path, logger, isAssigned = () => true }: RecoveryOptions,
  known: ReadonlyMap<string, LogCheckpoint>,
) {
  const ownership = { isAssigned, isCheckpointed: (logId: string) => known.has(logId) }
  const { found, aside, deleted, ignored, accessError } = await listPartitions(
    fileSystem,
    path,
    ownership,
  )
  const present = new Set([...aside, ...found.map(({ identity }) => identity.logId)])
  const hasMissingLogs = [...known].some(([id, log]) => !present.has(id) && !log.isBeginningAnew)
  // The unreadable entry may be the missing log, whose journal entries recovery would discard.
  if (hasMissingLogs && accessError !== undefined) throw accessError
  if (ignored.length > 0) logger.warn('log-unidentified', { directory: path, ignored })
  const partitions = [...found]
  await forEachParallel([...found.entries()], parallelLogs, async ([index, log]) => {
    const fileNames = await finishSwaps(fileSystem, log.path, log.fileNames)
    partitions[index] = { ...log, fileNames }
  })
  return { partitions, deleted, hasMissingLogs }
}

async function readCheckpoint(
  fileSystem: FileSystem,
  path: string,
): Promise<DirectoryCheckpoint | undefined> {
  const file = join(path, checkpointName)
  const bytes = await readFileIfPresent(fileSystem, file)
  if (bytes === undefined) return undefined
  return decodeCheckpoint(bytes)
}

async function kindOfStart(
  fileSystem: FileSystem,
  state: {
    checkpoint: DirectoryCheckpoint | undefined
    journalPath: string
    partitions: readonly PartitionFound[]
  },
): Promise<RecoveredDirectory['kind']> {
  if (state.checkpoint !== undefined) return state.checkpoint.isClean ? 'clean' : 'crash'
  const journalFiles = await listJournalFiles(fileSystem, state.journalPath)
  return journalFiles.length === 0 && state.partitions.length === 0 ? 'new' : 'unknown'
}

/** Writes what the journal has into the segments, the rounds of earlier processes first. */
async function replayJournal(
  { fileSystem, journalPath, logger }: RecoveryOptions,
  checkpoint: DirectoryCheckpoint,
  logs: Map<string, LogRecovery>,
): Promise<KeptRounds> {
  const replay = replayInto(logs)
  const kept = new KeptRounds(runsOf(checkpoint)[0]?.first.lsn)
  for (const run of runsOf(checkpoint)) {
    const { places, missingLsn, isCorrupt } = await replayChain(
      fileSystem,
      journalPath,
      run,
      replay,
    )
    logger.info('journal-replayed', { from: run.first.lsn, to: missingLsn - 1n, isCorrupt })
    if (isCorrupt) {
      // The lost round may have had data of any journaled log.
      for (const log of logs.values()) if (log.flushMode === 'ack') log.markDamaged()
      return new KeptRounds(max(missingLsn, checkpoint.durableLsn + 1n))
    }
    for (const place of places) kept.add(place)
    kept.endRun(run.runId)
  }
  return kept
}

/** Many logs are written at once. */
function replayInto(logs: ReadonlyMap<string, LogRecovery>): Replay {
  const taking = new Set<LogRecovery>()
  return {
    take(entry, lsn) {
      const log = logs.get(entry.logId.toString('hex'))
      if (log === undefined) return
      log.take(entry, lsn)
      taking.add(log)
    },
    async write() {
      await forEachParallel([...taking], parallelLogs, (log) => log.write())
      taking.clear()
    },
  }
}

function runsOf({ earlier, runId, first, durableLsn }: DirectoryCheckpoint): ChainStart[] {
  const ended = earlier.map((run) => ({ ...run, durableLsn: run.endLsn - 1n }))
  return [...ended, { runId, first, durableLsn }]
}

/** Writes the checkpoint of the new run, before its first round. */
async function storeCheckpoint(
  { fileSystem, path, runId }: RecoveryOptions,
  { logs: recovered, lacksLogs, kept }: Pick<RecoveredDirectory, 'logs' | 'lacksLogs' | 'kept'>,
): Promise<void> {
  const { nextLsn } = kept
  const coveredLsn = nextLsn - 1n
  const logs: LogCheckpoint[] = recovered.map((log) => ({
    logId: Buffer.from(log.identity.logId, 'hex'),
    ...(log.unflushed?.flushed ?? { ...log.end, coveredLsn }),
    logStartOffset: log.logStartOffset,
    cleanOffset: log.cleanOffset,
    compactedOffset: log.compactedOffset,
    flushMode: log.flushMode,
    isDamaged: log.isDamaged,
  }))
  const firstLsn = recovered.reduce(
    (lowest, { unflushed }) => min(lowest, unflushed?.firstLsn ?? lowest),
    nextLsn,
  )
  kept.release(firstLsn)
  await replaceFile(
    fileSystem,
    join(path, checkpointName),
    encodeCheckpoint({
      earlier: kept.earlierFrom(firstLsn),
      runId,
      first: { lsn: nextLsn, fileNumber: 0, position: 0 },
      durableLsn: coveredLsn,
      isClean: false,
      lacksLogs,
      logs,
    }),
  )
}
