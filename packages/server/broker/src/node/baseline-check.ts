/**
 * Refuses data whose feature level (`naru.version`) is below that of the baseline, before anything
 * is written.
 *
 * Only the metadata log has the level, and opening that log modifies it, so the check reads a copy.
 * To do so only once, a node that has started leaves a marker file with the level that it required.
 * The marker is in the log's directory, so that an older backup of that directory lacks it.
 */
import { readFile, writeFile } from 'node:fs/promises'
import { baselineLevel, naruLevelOf, naruVersion } from '@naru/metadata'
import { nodeFileSystem as fileSystem } from '@naru/platform'
import type { BrokerConfig } from '../config/config.ts'
import { readLogCopy } from '../recovery/stopped-broker.ts'
import { checkStorage } from '../storage/broker-storage.ts'
import { metadataLogName } from '../storage/directory-files.ts'
import { DirectoryValidationError, upgradeHint } from '../storage/validation.ts'
import { createScratch } from './scratch.ts'

/** Throws DirectoryValidationError if the node's metadata is below the baseline. */
export async function assertBaselineData(config: BrokerConfig): Promise<void> {
  if (await isMarked(config)) return
  const directories = await checkStorage({ config, fileSystem })
  const { hasMetadataLog, hasLogs, meta, manifest } =
    directories.find((it) => it.isMetadataDir) ?? {}
  // A node that has not joined yet may have fetched only the beginning of its cluster's log, from
  // before an upgrade. The cluster's level is checked once that node has caught up.
  const hasJoined = meta?.clusterId !== undefined || (hasLogs && manifest === undefined)
  if (!hasMetadataLog || !hasJoined) return
  const { metadataDir } = config
  const log = await readLogCopy(
    { fileSystem, createScratch: () => createScratch(metadataDir) },
    `${metadataDir}/${metadataLogName}`,
  ).catch(() => undefined)
  // A damaged log may have lost the entry that raised the level. The node reports the damage or
  // repairs it from its peers, and checks the level afterwards.
  if (log === undefined || log.isRecovering) return
  const level = naruLevelOf(log.image)
  if (log.image.clusterId === '' || level >= baselineLevel) return
  const message = `The data in ${metadataDir} is at ${naruVersion} ${level}, but this version requires ${baselineLevel}`
  throw new DirectoryValidationError('UNSUPPORTED_DIRECTORY', message, upgradeHint)
}

/** Called once the node runs. If the marker is lost, the next start merely repeats the check. */
export async function markBaselineData(config: BrokerConfig): Promise<void> {
  if (await isMarked(config)) return
  await writeFile(markerPath(config), `${baselineLevel}\n`, { mode: 0o600 }).catch(() => {})
}

async function isMarked(config: BrokerConfig): Promise<boolean> {
  const content = await readFile(markerPath(config), 'utf8').catch(() => '')
  return Number(content) >= baselineLevel
}

function markerPath({ metadataDir }: BrokerConfig): string {
  return `${metadataDir}/${metadataLogName}/naru-baseline`
}
