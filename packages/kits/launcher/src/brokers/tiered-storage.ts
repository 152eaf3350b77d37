/** The object store of `naru dev --tiered`: a directory that all brokers share. */
import { existsSync, mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { withFileErrors } from './existing-brokers.ts'

/**
 * Creates the store if requested, and returns the brokers' settings. A cluster that has a store
 * keeps it, since its topics may depend on it.
 */
export function prepareTieredStorage(
  directory: string,
  isRequested: boolean,
): Record<string, string> {
  const path = join(directory, 'bucket')
  if (!isRequested && !existsSync(path)) return {}
  withFileErrors(`Cannot create ${path}`, () => mkdirSync(path, { recursive: true, mode: 0o700 }))
  return {
    'remote.log.storage.system.enable': 'true',
    'naru.remote.storage.url': pathToFileURL(path).href,
    // By default, the first upload takes a minute, and the first local deletion five.
    'naru.remote.upload.interval.ms': '5000',
    'log.retention.check.interval.ms': '2000',
  }
}
