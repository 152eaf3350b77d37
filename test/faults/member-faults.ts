/** Stops, kills and freezes group members one at a time, concurrently with broker faults. */
import { setTimeout } from 'node:timers/promises'
import type { GroupMember } from './clients/group-member.ts'
import { faultSchedule } from './fault-schedule.ts'

const names = ['leave', 'kill', 'freeze'] as const

export interface MemberFaultOptions {
  readonly seed: number
  /** The pause after each fault. */
  readonly pauseMs: number
  readonly log: (text: string) => void
}

/** Runs until the signal is aborted, and leaves all members running. */
export async function injectMemberFaults(
  members: readonly GroupMember[],
  signal: AbortSignal,
  { seed, pauseMs, log }: MemberFaultOptions,
): Promise<void> {
  const sleep = (ms: number) => setTimeout(ms, undefined, { signal }).catch(() => {})
  // The step's `partition` serves as the member index.
  for (const { fault, partition, delayMs, durationMs } of faultSchedule(
    seed,
    members.length,
    names,
  )) {
    await sleep(delayMs)
    if (signal.aborted) return
    const member = members[partition] as GroupMember
    log(`${fault} member ${partition}, ${durationMs} ms`)
    if (fault === 'freeze') {
      member.freeze()
      await sleep(member.sessionTimeoutMs + durationMs)
      member.unfreeze()
    } else {
      await member[fault]()
      await sleep(durationMs)
      await member.join()
    }
    await sleep(pauseMs)
  }
}
