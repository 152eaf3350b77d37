import { type Static, Type } from '@naru/service-kit'
import { payloadFormats } from './payloads.ts'

export const offsetShape = Type.String({ pattern: '^\\d{1,18}$' })
const formatShape = Type.Optional(Type.Union(payloadFormats.map((name) => Type.Literal(name))))
export const formatsShape = Type.Object({ keyFormat: formatShape, valueFormat: formatShape })

export const searchShape = Type.Object({
  ...formatsShape.properties,
  from: Type.Union([
    Type.Literal('newest'),
    Type.Literal('oldest'),
    Type.Object({ timestampMs: Type.Integer({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER }) }),
    Type.Object({ offset: offsetShape }),
  ]),
  /** Continues an earlier search from its last frame. */
  position: Type.Optional(Type.Record(Type.String(), Type.Union([offsetShape, Type.Null()]))),
  partition: Type.Optional(Type.Integer({ minimum: 0 })),
  /** Matches the key, the value or a header, ignoring case. */
  filter: Type.Optional(Type.String({ maxLength: 1000 })),
  follow: Type.Optional(Type.Boolean()),
  /** Ends the search after this many matches. */
  limit: Type.Optional(Type.Integer({ minimum: 1 })),
})
export type Search = Static<typeof searchShape>
