/** JSON shapes that the topic and the REST API share. */
import { compatibilityLevels, compatibilityPolicies, schemaTypes } from '@naru/schemas'
import { type TSchema, Type } from '@naru/service-kit'
import { maxInt32, modes } from './model.ts'

const oneOf = <T extends string>(values: readonly T[]) =>
  Type.Union(values.map((value) => Type.Literal(value)))

export const int32 = Type.Integer({ minimum: -1, maximum: maxInt32 })

/** Java clients send null for absent fields. */
export const nullable = <T extends TSchema>(shape: T) =>
  Type.Optional(Type.Union([shape, Type.Null()]))

export const subjectVersionShape = Type.Object({ subject: Type.String(), version: int32 })

export const referenceShape = Type.Object({
  name: Type.String(),
  ...subjectVersionShape.properties,
})

export const contentShape = Type.Object({
  schemaType: Type.Optional(oneOf(schemaTypes)),
  references: Type.Optional(Type.Array(referenceShape)),
  schema: Type.String(),
})

export const versionShape = Type.Object({
  ...subjectVersionShape.properties,
  id: int32,
  ...contentShape.properties,
  deleted: Type.Optional(Type.Boolean()),
})

export const configShape = Type.Object({
  compatibilityLevel: Type.Optional(oneOf(compatibilityLevels)),
  compatibilityPolicy: Type.Optional(oneOf(compatibilityPolicies)),
  normalize: Type.Optional(Type.Boolean()),
})

export const modeShape = Type.Object({ mode: oneOf(modes) })
