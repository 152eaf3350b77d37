/** What the sources share to fail rather than publish a field that their config hides. */
import { ConnectError } from '@naru/connect-api'
import { type Bson, type FieldsOf, isBson } from '@naru/data/internal'
import { type Namespace, nameOf } from './capture.ts'

/** Fails the task whatever `errors.tolerance` is, which would skip every such document. */
export class ExposureError extends ConnectError {
  constructor(rule: string, field: string, ns: Namespace | undefined, hint: string) {
    const origin = ns === undefined ? 'an event' : nameOf(ns)
    super(`${rule}, which would leave the field ${field.slice(0, 200)} of ${origin} visible`, {
      hint,
    })
  }
}

export const documentFields: FieldsOf = (value) => {
  const bson = value as Bson
  return isBson('document', bson) ? bson.fields : undefined
}

/** The path of a change in `updatedFields`, without its array indexes. */
export const pathOfChange = (name: string): string[] =>
  name.split('.').filter((part, index) => index === 0 || !/^\d+$/.test(part))
