import { Journal } from '../journal/journal.ts'
import { JournalFiles } from '../journal/journal-files.ts'
import type { LogDirectoryOptions } from '../log-directory-options.ts'
import { join } from '../paths.ts'
import { type RecoveredDirectory, recoverDirectory } from './recovery.ts'

/** Recovers the logs of a directory, and opens its journal for a new run. */
export async function openDirectory(
  options: LogDirectoryOptions,
): Promise<{ journal: Journal; recovered: RecoveredDirectory }> {
  const { fileSystem, path, random, logger } = options
  const journalPath = join(path, '.journal')
  await fileSystem.makeDirectory(journalPath)
  // The checkpoint's name may not be durable yet, and the start changes files because of what it says.
  await fileSystem.syncDirectory(path)
  const runId = random.bytes(16)
  const recovered = await recoverDirectory({ ...options, journalPath, runId })
  const { fileCount, fileBytes, fileBytesMax, fileCountMax } = options.journal
  const files = new JournalFiles(fileSystem, journalPath)
  const { kept } = recovered
  const used = await files.prepare({
    count: fileCount,
    countMax: fileCountMax,
    sizeBytes: fileBytes,
    isNeeded: (number) => kept.isIn(number),
  })
  const journal = new Journal({ files, used, kept, runId, fileBytesMax, fileCountMax })
  const damaged = recovered.logs.filter((log) => log.isDamaged).map((log) => log.name)
  if (damaged.length > 0) logger.error('logs-damaged', { directory: path, logs: damaged })
  return { journal, recovered }
}
