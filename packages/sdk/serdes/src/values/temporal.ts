/** The runtime's `Temporal`, whose classes represent dates and times. */
export const Temporal: typeof globalThis.Temporal = globalThis.Temporal

// A global cannot be exported, and a constant alone would hide the types of the same name.
export declare namespace Temporal {
  export type Duration = globalThis.Temporal.Duration
  export type Instant = globalThis.Temporal.Instant
  export type PlainDate = globalThis.Temporal.PlainDate
  export type PlainDateTime = globalThis.Temporal.PlainDateTime
  export type PlainMonthDay = globalThis.Temporal.PlainMonthDay
  export type PlainTime = globalThis.Temporal.PlainTime
  export type PlainYearMonth = globalThis.Temporal.PlainYearMonth
  export type ZonedDateTime = globalThis.Temporal.ZonedDateTime
}
