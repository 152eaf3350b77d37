import { Journal } from '../journal/journal.ts'
import { JournalFiles } from '../journal/journal-files.ts'
import type { LogDirectoryOptions } from '../log-directory-options.ts'
import { join } from '../paths.ts'
import { withInlineReads } from './inline-reads.ts'
import { type RecoveredDirectory, recoverDirectory } from './recovery.ts'

/** Recovers the logs of a directory, and opens its journal for a new run. */
export async function openDirectory(
  options: LogDirectoryOptions,
): Promise<{ journal: Journal; recovered: RecoveredDirectory }> {
  const { fileSystem, path, random, logger } = options
  const journalPath = join(path, '.journal')
  await fileSystem.makeDirectory(journalPath)
  // Recovery modifies files based on the checkpoint, so its rename must be durable first.
  await fileSystem.syncDirectory(path)
  const runId = random.bytes(16)
  const recovered = await recoverDirectory({
    ...options,
    fileSystem: withInlineReads(options),
    journalPath,
    runId,
  })
  const { fileCount, fileBytes, maxFileBytes, maxFileCount } = options.journal
  const files = new JournalFiles(fileSystem, journalPath)
  const { retained } = recovered
  const used = await files.prepare({
    count: fileCount,
    maxCount: maxFileCount,
    sizeBytes: fileBytes,
    isNeeded: (number) => retained.usesFile(number),
  })
  const journal = new Journal({ files, used, retained, runId, maxFileBytes, maxFileCount })
  const corruptLogs = recovered.logs.filter((log) => log.isCorrupt).map((log) => log.name)
  if (corruptLogs.length > 0) logger.error('logs-corrupt', { directory: path, logs: corruptLogs })
  return { journal, recovered }
}
