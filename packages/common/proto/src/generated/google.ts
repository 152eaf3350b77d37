// Generated from proto/ by `npm run docs`. Do not edit.

export interface Duration {
  readonly seconds: string
  readonly nanos: number
}

export interface FieldMask {
  readonly paths: readonly string[]
}

export interface Timestamp {
  readonly seconds: string
  readonly nanos: number
}
