import { printRows, usageError } from '@naru/cli-kit'
import { withClient } from '@naru/cli-kit/client'
import { parseSize } from '@naru/model'
import { type QuotaOptions, quotaView, requireEntity } from '../access/quota-options.ts'

interface SetOptions extends QuotaOptions {
  readonly produce?: string
  readonly fetch?: string
  readonly request?: string
}

export const view = quotaView('QuotaChange')

export function run(options: SetOptions): Promise<void> {
  const { produce, fetch, request } = options
  const entity = requireEntity(options)
  const values = {
    ...(produce !== undefined && { producer_byte_rate: positive('--produce', produce, parseSize) }),
    ...(fetch !== undefined && { consumer_byte_rate: positive('--fetch', fetch, parseSize) }),
    ...(request !== undefined && { request_percentage: positive('--request', request, Number) }),
  }
  if (Object.keys(values).length === 0) {
    throw usageError('One of --produce, --fetch and --request is required')
  }
  return withClient(options, 'set quotas', async ({ admin }) => {
    await admin.quotas.alter(entity, values)
    await printRows(view, [{ entity, values }], options)
  })
}

function positive(flag: string, text: string, parse: (text: string) => unknown): number {
  const value = Number(parse(text) ?? text)
  if (value > 0) return value
  throw usageError(`${flag} must be a positive number, got "${text}"`)
}
