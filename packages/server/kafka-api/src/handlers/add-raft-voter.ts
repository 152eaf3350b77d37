import { defineHandler } from '@naru/network'
import { apis } from '@naru/protocol'
import { errorFields } from '../error-fields.ts'
import type { Ports } from '../ports.ts'
import { timeLeft } from '../time-left.ts'
import { validateVoterRequest } from '../voters.ts'

/**
 * Ignores `listeners`, because nodes register their own endpoints, and `ackWhenCommitted`, because
 * the response always follows the commit.
 */
export function addRaftVoter({
  cluster,
  metadata,
  clock,
}: Pick<Ports, 'cluster' | 'metadata' | 'clock'>) {
  return defineHandler(apis.addRaftVoter, async (request) => {
    const { voterId: nodeId, voterDirectoryId: directoryId } = request
    const remainingMs = timeLeft(clock, request.timeoutMs)
    const error =
      validateVoterRequest(request, metadata.image.clusterId) ??
      (await cluster.addVoter({ nodeId, directoryId }, remainingMs()))
    return errorFields(error)
  })
}
