/** `WatchGroup`: emits the current state of a group, and again after each change. */
import { isDeepStrictEqual } from 'node:util'
import { type Clock, sleep } from '@naru/base'
import type { GroupAdmin } from '@naru/client'
import type { Result } from '@naru/model'
import type { WatchGroupResponse } from '@naru/proto/v1'
import { groupMessage, missingGroup, offsetMessage } from './group-message.ts'

/** Coordinators do not push changes, so the group is polled. */
const pollIntervalMs = 1_000

export async function* watchGroup(
  { groups, clock }: { readonly groups: Pick<GroupAdmin, 'describe' | 'lagOf'>; clock: Clock },
  group: string,
  signal: AbortSignal,
): AsyncGenerator<Result<WatchGroupResponse>> {
  if (group === '') return yield missingGroup
  let lastSent: WatchGroupResponse | undefined
  while (!signal.aborted) {
    const view = await groups.describe(group)
    const { state, coordinatorId, members } = groupMessage(view)
    const offsets = (await groups.lagOf(view)).map(offsetMessage)
    const current = { state, coordinatorId, members, offsets }
    if (!isDeepStrictEqual(current, lastSent)) yield current
    lastSent = current
    await sleep(clock, pollIntervalMs, signal)
  }
}
