import { deliverAtHeader } from '@naru/model'
import type { StoredRecord } from '@naru/records'

/** In epoch milliseconds. NaN without a valid header. */
export function deliveryTimeOf({ headers }: StoredRecord): number {
  return Number(headers.findLast(({ key }) => key === deliverAtHeader)?.value?.toString())
}
