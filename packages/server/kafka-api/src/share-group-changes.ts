import type { GroupCaller, ShareGroupChange } from '@naru/group-coordinator'
import { kafkaErrors, type Result } from '@naru/model'
import type { EmptinessCheck } from '@naru/shares'
import type { Ports } from './ports.ts'

/**
 * Runs `task` while the share group is empty and no member can join it. Returns NON_EMPTY_GROUP
 * or GROUP_ID_NOT_FOUND without running it. A new coordinator admits members again, which the
 * task's check reveals.
 */
export async function changeShareGroup<T>(
  groups: Ports['groups'],
  request: GroupCaller & { readonly change: ShareGroupChange },
  task: (check: EmptinessCheck) => Promise<Result<T>>,
): Promise<Result<T>> {
  let endChange: (() => void) | undefined
  let holder: unknown
  const check = () =>
    groups.execute<undefined>(request.groupId, (coordinator, respond) =>
      respond(coordinator === holder ? undefined : kafkaErrors.NOT_COORDINATOR),
    )
  try {
    const error = await groups.execute<undefined>(request.groupId, (coordinator, respond, time) => {
      holder = coordinator
      endChange = coordinator.beginShareGroupChange(request, respond, time)
    })
    return error ?? (await task(check))
  } finally {
    endChange?.()
  }
}
