/** Configuration defaults that depend on the machine or container. */
import { lookup, lookupService } from 'node:dns/promises'
import { existsSync, globSync, readdirSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { ConfigError } from '@naru/model'
import type { BrokerConfig } from '../config/config.ts'

/** The fully qualified name, like Java's `getCanonicalHostName()`; `hostname` if there is none. */
export async function canonicalHostname(hostname: string): Promise<string> {
  try {
    const { address } = await lookup(hostname, { order: 'ipv4first' })
    const canonical = (await lookupService(address, 0)).hostname
    return /^localhost\b/.test(canonical) ? hostname : canonical
  } catch {
    return hostname
  }
}

/** Where earlier versions kept their data if no directory was set. */
const formerLogDir = '/tmp/naru-logs'

/**
 * The error for a config without a log directory. No default is safe: the system empties a
 * temporary directory, a container loses any that is not on a volume, and with a relative one, a
 * broker that is started from elsewhere would come up empty.
 */
export function missingLogDirs(root: string): ConfigError {
  const hasFormerData = existsSync(join(root, formerLogDir, 'meta.properties'))
  return new ConfigError('NARU-CFG-003', {
    message: hasFormerData
      ? `log.dirs must be set, and its former default ${formerLogDir} holds a broker's data`
      : 'log.dirs must be set',
    where: 'broker configuration',
    hint: hasFormerData
      ? `Set log.dirs=${formerLogDir} to keep that data, and move it to a persistent disk before the system deletes it: see docs/reference/RESTORES.md#move-a-cluster`
      : 'Name a directory on a persistent disk, as in --set log.dirs=/var/lib/naru. For a development cluster, run naru dev',
  })
}

/** These mounts are no volumes for data. A read-only container often has a tmpfs at /tmp. */
const scratchMounts = ['/', '/tmp']

/**
 * Finds data below the top of a volume. The images of wurstmeister and Debezium keep Kafka's in a
 * directory that is named after the container or the node. Naru's own lies there if the volume was
 * mounted elsewhere before, as at /bitnami instead of /bitnami/kafka.
 */
const nestedData = '{*,*/*}/{meta.properties,recovery-point-offset-checkpoint}'

/**
 * The end of a path that names a broker's data: /mnt/kafka, /opt/kafka/data, /var/kafka-logs-1.
 * In /opt/kafka/logs, Kafka keeps its own log messages.
 */
const dataName =
  /\/(kafka|kraft|redpanda|naru)([-_.]?(\d+|data|logs?|combined|broker|controller|storage))*(\/data[-_]?\d*)?$/i
/** Directories of configs, sockets and log messages are often named after their program too. */
const otherTrees = ['/etc', '/run', '/var/run', '/var/log', '/proc', '/sys', '/dev']

/** The volumes whose paths name a broker's data, and that are empty or hold such data. */
function namedVolumes(mountPoints: readonly string[]): string[] {
  return mountPoints
    .filter((point) => dataName.test(point) && !otherTrees.some((tree) => isWithin(point, tree)))
    .filter((point) => isEmpty(point) || existsSync(`${point}/meta.properties`))
    .sort()
}

/** False for a mounted file, and for a directory that may not be read. */
function isEmpty(directory: string): boolean {
  try {
    return readdirSync(directory).every((name) => name === 'lost+found' || name.startsWith('.'))
  } catch {
    return false
  }
}

/**
 * Resolves `naru.log.dir.candidates`. Existing data wins over an empty volume, so that mounting a
 * volume never hides records. That includes Kafka's data, which the startup then rejects. A volume
 * at any other path that names a broker's data counts as a further candidate, before the last.
 */
export function selectLogDir(
  listed: readonly string[],
  mountPoints: readonly string[] = readMountPoints(),
): string {
  const hasData = (path: string) => existsSync(`${path}/meta.properties`)
  const named = namedVolumes(mountPoints)
  const used = listed.findLast(hasData) ?? named.find(hasData)
  if (used !== undefined) return used
  const candidates = listed.toSpliced(-1, 0, ...named)
  for (const path of candidates) {
    const volume = volumeOf(path, mountPoints)
    if (volume === undefined) continue
    // The last candidate is Naru's own, where no other broker is expected.
    const files = path === candidates.at(-1) ? [] : globSync(nestedData, { cwd: volume })
    // The directories of further shards lie below that of the first.
    const [file] = files.sort((a, b) => dirname(a).length - dirname(b).length)
    return file === undefined ? path : join(volume, dirname(file))
  }
  return candidates.at(-1) as string
}

/**
 * Rejects a volume that would receive no data, if it is at a candidate, or is empty and named after
 * a broker's data. Whoever mounts it expects the records to outlive the container. The last
 * candidate is exempt, because the images always have a volume there.
 *
 * @throws ConfigError
 */
export function rejectUnusedVolumes(
  config: Pick<BrokerConfig, 'get' | 'logDirs' | 'metadataDir'>,
  mountPoints: readonly string[] = readMountPoints(),
): void {
  const { logDirs, metadataDir } = config
  const listed = config.get('naru.log.dir.candidates')
  if (listed.length === 0) return
  const store = config.get('naru.remote.storage.url').replace(/^file:\/\//, '')
  const named = namedVolumes(mountPoints).filter((it) => isEmpty(it) && !isWithin(store, it))
  for (const path of [...listed.slice(0, -1), ...named]) {
    const volume = volumeOf(path, mountPoints)
    if (volume === undefined) continue
    if ([...logDirs, metadataDir].some((directory) => isWithin(directory, volume))) continue
    throw new ConfigError('NARU-CFG-003', {
      message: `log.dirs must include a directory on the volume at ${volume}, got ${logDirs}`,
      where: 'broker configuration',
      hint: existsSync(`${path}/meta.properties`)
        ? `${path} already holds a broker's data. Mount only the volume that this broker should use, and let log.dirs name no other place`
        : `To use the volume, set log.dirs=${path} and move any data of ${logDirs[0]} there. Otherwise, remove the volume`,
    })
  }
}

/** The innermost mount point that contains `path`, if that is a volume. */
function volumeOf(path: string, mountPoints: readonly string[]): string | undefined {
  return mountPoints
    .filter((point) => !scratchMounts.includes(point) && isWithin(path, point))
    .sort()
    .at(-1)
}

function isWithin(path: string, directory: string): boolean {
  return `${path}/`.startsWith(`${directory}/`)
}

function readMountPoints(): string[] {
  const table = '/proc/self/mounts'
  if (!existsSync(table)) return []
  return readFileSync(table, 'utf8')
    .split('\n')
    .flatMap((line) => line.split(' ')[1] ?? [])
}
