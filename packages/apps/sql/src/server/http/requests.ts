import { Type } from '@naru/service-kit'

/** Any authenticated caller. Each statement then requires permissions on its topics. */
export const authenticated = { access: { operation: 'read', resources: [] } } as const

const settings = Type.Optional(Type.Record(Type.String(), Type.Unknown(), { maxProperties: 1000 }))

export const ksqlRequest = Type.Object({
  ksql: Type.String(),
  streamsProperties: settings,
  sessionVariables: settings,
  commandSequenceNumber: Type.Optional(Type.Union([Type.Integer(), Type.Null()])),
})

export const queryStreamRequest = Type.Object({
  sql: Type.String(),
  properties: settings,
  sessionVariables: settings,
})
