/** Copies the configs of groups, such as the retries and the dead-letter topic of a queue. */
import { crc32 } from 'node:zlib'
import { batchApi } from '@naru/client/internal'
import { validateGroupConfig } from '@naru/model'
import type { Comparison } from '../comparison/comparison.ts'
import { known, required, zip } from '../comparison/result.ts'
import { selectsGroup } from '../definition.ts'
import type { Mirror } from '../mirror.ts'
import { syncSettings } from './settings-sync.ts'
import { listed, optionalStep } from './warnings.ts'

/** Values by {@link keyOf}. */
type Configs = Map<string, string>

const keyOf = (groupId: string, name: string) => JSON.stringify([groupId, name])
const parseKey = (key: string): [groupId: string, name: string] => JSON.parse(key)
const formatKey = (key: string) => parseKey(key).reverse().join(' of ')
const checksumsOf = (configs: Configs) =>
  new Map(Array.from(configs, ([key, value]) => [key, crc32(value)]))

/** Returns warnings about the configs that the target does not get. */
export function syncGroupConfigs(mirror: Mirror, comparison: Comparison): Promise<string[]> {
  const inputs = [comparison.source.groupConfigs, comparison.target.groupConfigs]
  return optionalStep('Group configs are not copied', inputs, () => copyConfigs(mirror, comparison))
}

async function copyConfigs(mirror: Mirror, comparison: Comparison): Promise<string[]> {
  const { originals, existing, unsupported, failures } = collectConfigs(comparison)
  const groups = required(comparison.target.groups)
  // A group that runs on the target may be another application, which a copy could pause.
  const isIdle = (groupId: string) => known(groups.get(groupId)?.members ?? [])?.length === 0
  const { changes, conflicts } = await syncSettings(mirror, {
    kind: 'group-configs',
    source: checksumsOf(originals),
    target: checksumsOf(existing),
    async apply(pending) {
      const byGroup = Map.groupBy(pending.keys(), (key) => parseKey(key)[0])
      for (const groupId of byGroup.keys())
        if (!isIdle(groupId)) failures.set(groupId, 'it has members on the target')
      const requests = [...byGroup]
        .filter(([groupId]) => isIdle(groupId))
        .map(([name, keys]) => {
          const values = keys.map((key) => [parseKey(key)[1], originals.get(key)] as const)
          return { name, changes: Object.fromEntries(values) }
        })
      const bulk = mirror.context.target[batchApi].groups({ signal: mirror.signal })
      for (const [{ name }, result] of zip(requests, await bulk.alterConfigs(requests)))
        if (result instanceof Error) failures.set(name, result.message)
      return [...failures.keys()].flatMap((groupId) => byGroup.get(groupId) ?? [])
    },
  })
  const failed = Array.from(failures, ([groupId, reason]) => `${groupId} (${reason})`)
  const changed = Array.from(changes.keys(), formatKey)
  return [
    ...listed('The configs of these groups are not copied', failed),
    ...listed('The target does not support these group configs', unsupported.map(formatKey)),
    ...listed('The target keeps its own value of these group configs', conflicts.map(formatKey)),
    ...listed('Group configs are not copied after a promotion; these differ', changed),
  ]
}

/** A group that is unknown on either side is left out of both, so that it loses no config. */
function collectConfigs({ definition, source, target }: Comparison) {
  const originals: Configs = new Map()
  const existing: Configs = new Map()
  const unsupported: string[] = []
  const failures = new Map<string, string>()
  const [from, to] = [required(source.groupConfigs), required(target.groupConfigs)]
  for (const groupId of new Set([...from.keys(), ...to.keys()])) {
    if (!selectsGroup(definition, groupId)) continue
    const [original, copy] = [from.get(groupId) ?? {}, to.get(groupId) ?? {}]
    const error = [original, copy].find((configs) => configs instanceof Error)
    if (error !== undefined) {
      // No config applies to a classic group.
      const isClassic = known(source.groups)?.get(groupId)?.type === 'classic'
      if (from.has(groupId) && !isClassic) failures.set(groupId, error.message)
      continue
    }
    for (const [name, value] of Object.entries(required(copy)))
      existing.set(keyOf(groupId, name), value)
    for (const [name, raw] of Object.entries(required(original))) {
      const { value } = validateGroupConfig(name, raw)
      if (value === undefined) unsupported.push(keyOf(groupId, name))
      else originals.set(keyOf(groupId, name), value)
    }
  }
  return { originals, existing, unsupported, failures }
}
