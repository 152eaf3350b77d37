import { defineHandler } from '@naru/network'
import { apis } from '@naru/protocol'
import { errorFields } from '../error-fields.ts'
import type { Ports } from '../ports.ts'
import { validateVoterRequest } from '../voters.ts'

export function removeRaftVoter({ cluster, metadata }: Pick<Ports, 'cluster' | 'metadata'>) {
  return defineHandler(apis.removeRaftVoter, async (request) => {
    const { voterId: nodeId, voterDirectoryId: directoryId } = request
    const error =
      validateVoterRequest(request, metadata.image.clusterId) ??
      (await cluster.removeVoter({ nodeId, directoryId }))
    return errorFields(error)
  })
}
