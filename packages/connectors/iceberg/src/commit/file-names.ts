/**
 * Names the files that the sink writes. Some stores accept only the patterns of Iceberg's Java
 * library, so the mark of a file's origin is part of its UUID: version 8, which RFC 9562 leaves to
 * applications, and `naru` as the first four bytes.
 */
import type { Random } from '@naru/base'
import type { SnapshotId } from '../spec/metadata.ts'

const mark = Buffer.from('naru').toString('hex')
const uuidPattern = `${mark}-[\\da-f]{4}-8[\\da-f-]{21}`
const dataPattern = new RegExp(`/${uuidPattern}\\.parquet$`)
const manifestPattern = new RegExp(`/${uuidPattern}-m(\\d+)\\.avro$`)
const manifestListPattern = new RegExp(`/snap-\\d+-\\d+-${uuidPattern}\\.avro$`)

function uuid(random: Random): string {
  const hex = random.bytes(11).toString('hex')
  return `${mark}-${hex.slice(0, 4)}-8${hex.slice(4, 7)}-a${hex.slice(7, 10)}-${hex.slice(10)}`
}

export function dataFileName(random: Random): string {
  return `${uuid(random)}.parquet`
}

/** @param fingerprint Identifies the manifests that can be merged with this one. */
export function manifestName(random: Random, fingerprint: number): string {
  return `${uuid(random)}-m${fingerprint}.avro`
}

export function manifestListName(random: Random, snapshotId: SnapshotId, attempt: number): string {
  return `snap-${snapshotId}-${attempt}-${uuid(random)}.avro`
}

/** Returns undefined for the manifest of another writer. */
export function fingerprintOf(location: string): number | undefined {
  const [, fingerprint] = manifestPattern.exec(location) ?? []
  return fingerprint === undefined ? undefined : Number(fingerprint)
}

/** Whether the sink wrote a file, in this directory of a table. */
export function isOwnFile(location: string, directory: string): boolean {
  const isOwn = [dataPattern, manifestPattern, manifestListPattern].some((it) => it.test(location))
  return isOwn && location.slice(0, location.lastIndexOf('/')) === directory
}
