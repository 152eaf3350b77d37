/**
 * Remembers the *revocations* that a mirror has copied: grants that it has removed from the target,
 * and denials that it has added. An operator may revoke a producer's permission on the source to
 * keep it from writing there after a promotion. Before the promotion, the mirror copies that like
 * any other change, and the producer then fails on the target too. A promotion therefore names the
 * recent revocations.
 */
import { type Acl, aclKey } from '@naru/model'
import { known, settle } from '../comparison/result.ts'
import type { Mirror } from '../mirror.ts'
import { inChunks } from './settings-sync.ts'
import { describeAcl, listedBySubject } from './warnings.ts'

const recentHours = 24
const recentMs = recentHours * 3_600_000

/** Must precede the changes, so that a crash cannot hide one. Also deletes the expired entries. */
export async function recordRevocations(mirror: Mirror, acls: readonly Acl[]): Promise<void> {
  const { store, clock } = mirror.context
  const atMs = clock.now()
  const expired = [...store.revocations].flatMap(([key, revocation]) =>
    atMs - revocation.atMs > recentMs ? store.revocations.record(key, null) : [],
  )
  const added = acls.map((acl) => {
    const { principal, permission } = acl
    const entry = {
      atMs,
      principal,
      isDenial: permission === 'DENY',
      description: describeAcl(acl),
    }
    return store.revocations.record(`${mirror.definition.id}/${aclKey(acl)}`, entry)
  })
  await inChunks([...expired, ...added], (records) => store.report(...records))
}

/** Describes the recent revocations that are still in effect on the target. */
export async function revocationWarnings({ definition, context }: Mirror): Promise<string[]> {
  const { store, clock, target } = context
  await store.state.catchUp()
  const prefix = `${definition.id}/`
  const recent = [...store.revocations].filter(
    ([key, { atMs }]) => key.startsWith(prefix) && clock.now() - atMs <= recentMs,
  )
  if (recent.length === 0) return []
  const current = known(await settle(target.admin.acls.list()))
  const keys = current && new Set(current.map((acl) => prefix + aclKey(acl)))
  return listedBySubject(
    recent.flatMap(([key, { principal, isDenial, description }]) => {
      if (keys !== undefined && keys.has(key) !== isDenial) return []
      const [change, remedy] = isDenial
        ? ['added these denials', 'remove']
        : ['removed these grants', 'add']
      const subject = `In the last ${recentHours} hours, the mirror has ${change} of ${principal}, as on the source; ${remedy} them on the target if its applications need the access`
      return [[subject, description] as const]
    }),
  )
}
