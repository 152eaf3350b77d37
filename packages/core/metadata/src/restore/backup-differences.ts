/**
 * Compares two backups of the metadata (`metadata-backup.ts`), to plan a restore. One is usually
 * from the object store, and the other made from the current metadata. *Settings* are ACLs, quotas,
 * SCRAM credentials, and group and cluster-wide configs, as encoded batches of metadata records.
 */
import { DecodeError } from '@naru/base'
import {
  decodeMetadataRecords,
  encodeMetadataRecords,
  type MetadataRecord,
} from '../records/records.ts'
import { type BackupTopic, isRestorableSetting, type MetadataBackup } from './metadata-backup.ts'

const removalsPerBatch = 100

/** The settings of a backup. The controller rejects a malformed batch when it restores them. */
export function settingsOf({ settings }: Pick<MetadataBackup, 'settings'>): MetadataRecord[] {
  try {
    return settings.flatMap((batch) => decodeMetadataRecords(batch))
  } catch (error) {
    if (error instanceof DecodeError) return []
    throw error
  }
}

/** Counts the ACLs, quotas, credentials and configs of `a` that `b` lacks or has changed. */
export function countOwnSettings(a: MetadataBackup, b: MetadataBackup): number {
  const others = new Set(settingsOf(b).map(keyOf))
  return settingsOf(a).filter((record) => !others.has(keyOf(record))).length
}

/**
 * The batches that replace the settings of `current` with those of `backup`. Removals come last, so
 * that no resource is ever without the ACLs that both have.
 */
export function replaceSettings(current: MetadataBackup, backup: MetadataBackup): Buffer[] {
  const kept = new Set(settingsOf(backup).map((record) => keyOf(removalOf(record))))
  const removals = settingsOf(current)
    .map(removalOf)
    .filter((removal) => !kept.has(keyOf(removal)))
  const batches = [...backup.settings]
  while (removals.length > 0)
    batches.push(encodeMetadataRecords(removals.splice(0, removalsPerBatch)))
  return batches
}

/**
 * The batches that add the settings of `backup` to a new cluster. All credentials of a user that
 * the new cluster already has are skipped. Otherwise the old password would become valid again
 * under a SCRAM mechanism for which the user has no new one.
 */
export function addSettings(current: MetadataBackup, backup: MetadataBackup): Buffer[] {
  const userOf = (record: MetadataRecord) => (record.type === 'scramCredential' ? record.name : '')
  const ownUsers = new Set(settingsOf(current).map(userOf).filter(Boolean))
  return backup.settings.map((batch) => {
    const records = settingsOf({ settings: [batch] }).filter(isRestorableSetting)
    const added = records.filter((record) => !ownUsers.has(userOf(record)))
    return added.length === records.length ? batch : encodeMetadataRecords(added)
  })
}

/** What differs between two versions of a topic, such as `retention.ms`. */
export function topicDifferences(a: BackupTopic, b: BackupTopic): string[] {
  const configs = [...a.configs, ...b.configs]
  const changed = [...Map.groupBy(configs, ({ name }) => name)]
    .filter(([, [first, second]]) => first?.value !== second?.value)
    .map(([name]) => name)
  if (a.remoteLogId !== b.remoteLogId) changed.push('remote.storage.enable')
  if (a.partitions !== b.partitions) changed.push('partitions')
  return [...new Set(changed)]
}

function keyOf(record: MetadataRecord): string {
  return encodeMetadataRecords([record]).toString('latin1')
}

function removalOf(record: MetadataRecord): MetadataRecord {
  if (record.type === 'acl') return { ...record, type: 'removeAcl' }
  if (record.type === 'scramCredential') return { ...record, type: 'removeScramCredential' }
  if (record.type === 'clientQuota') return { ...record, values: [] }
  return record.type === 'config' ? { ...record, value: null } : record
}
