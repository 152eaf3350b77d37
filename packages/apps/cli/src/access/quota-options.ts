/** The options and the output that the `quota` commands share. */

import { usageError, type View } from '@naru/cli-kit'
import type { ConnectionOptions } from '@naru/cli-kit/client'
import type { ClientQuota, QuotaEntity } from '@naru/client'
import { quotaEntityKey } from '@naru/model'

export interface QuotaOptions extends ConnectionOptions {
  readonly user?: string
  readonly defaultUser?: boolean
  readonly clientId?: string
  readonly defaultClientId?: boolean
}

const nameOf = (name: string | null | undefined) => (name === null ? '<default>' : name)

export function quotaView(kind: string): View<ClientQuota> {
  return {
    kind,
    name: ({ entity }) => quotaEntityKey(entity),
    fields: [
      { name: 'user', type: 'string', value: ({ entity }) => nameOf(entity.user) },
      { name: 'clientId', type: 'string', value: ({ entity }) => nameOf(entity.clientId) },
      {
        name: 'produceBytesPerS',
        type: 'double',
        value: ({ values }) => values.producer_byte_rate,
      },
      { name: 'fetchBytesPerS', type: 'double', value: ({ values }) => values.consumer_byte_rate },
      { name: 'requestPercent', type: 'double', value: ({ values }) => values.request_percentage },
    ],
  }
}

export function entityOf({
  user,
  defaultUser,
  clientId,
  defaultClientId,
}: QuotaOptions): QuotaEntity {
  return { user: defaultUser ? null : user, clientId: defaultClientId ? null : clientId }
}

export function requireEntity(options: QuotaOptions): QuotaEntity {
  const entity = entityOf(options)
  if (entity.user !== undefined || entity.clientId !== undefined) return entity
  throw usageError('One of --user, --default-user, --client-id and --default-client-id is required')
}
