/**
 * A restored observer takes no part in the election, so its metadata log may be ahead of the
 * restored voters'. They reuse its terms and indexes for other entries, which Raft would take for a
 * match. The observer therefore fetches the whole log again.
 */
import type { Logger } from '@naru/base'
import { clearOfflineLog, isObserverLog, type openMetadataStorage } from '@naru/consensus'
import type { BrokerOptions } from '../context.ts'
import { backUpLog } from './stopped-broker.ts'

type Storage = Awaited<ReturnType<typeof openMetadataStorage>>

interface RestoredLog {
  readonly directory: string
  /** The replica key of this node. */
  readonly self: string
  readonly logger: Logger
  readonly open: () => Promise<Storage>
}

/** Opens a restored metadata log. That of an observer is first copied and then emptied. */
export async function openRestoredLog(
  options: BrokerOptions,
  { directory, self, logger, open }: RestoredLog,
): Promise<Storage> {
  const storage = await open()
  if (!isObserverLog(storage, self)) return storage
  await storage[Symbol.asyncDispose]()
  const copy = await backUpLog(options, { directory }, 'restore')
  await clearOfflineLog(options.fileSystem, directory)
  logger.warn('observer-log-discarded', { copy })
  return open()
}
