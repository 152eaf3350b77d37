// Generated from proto/ by `npm run docs`. Do not edit.

export interface Any {
  readonly type_url: string
  readonly value: Buffer
}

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

export interface BadRequest_FieldViolation {
  readonly field: string
  readonly description: string
}

export interface BadRequest {
  readonly fieldViolations: readonly BadRequest_FieldViolation[]
}

export interface ErrorInfo {
  readonly reason: string
  readonly domain: string
  readonly metadata: {[key: string]: string}
}

export interface Help_Link {
  readonly description: string
  readonly url: string
}

export interface Help {
  readonly links: readonly Help_Link[]
}

export interface RequestInfo {
  readonly requestId: string
}

export interface RetryInfo {
  readonly retryDelay?: Duration | null | undefined
}

export interface Status {
  readonly code: number
  readonly message: string
  readonly details: readonly Any[]
}
