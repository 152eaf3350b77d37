/** The runtime's `Temporal`, whose classes represent dates and times. */
export const Temporal: typeof globalThis.Temporal = globalThis.Temporal

// A global cannot be exported, and a constant alone would hide the types of the same name.
export declare namespace Temporal {
  /** A length of time. */
  export type Duration = globalThis.Temporal.Duration
  /** A point in time. */
  export type Instant = globalThis.Temporal.Instant
  /** A date without a time zone. */
  export type PlainDate = globalThis.Temporal.PlainDate
  /** A date and time without a time zone. */
  export type PlainDateTime = globalThis.Temporal.PlainDateTime
  /** A day of the year. */
  export type PlainMonthDay = globalThis.Temporal.PlainMonthDay
  /** A time of day. */
  export type PlainTime = globalThis.Temporal.PlainTime
  /** A month of a year. */
  export type PlainYearMonth = globalThis.Temporal.PlainYearMonth
  /** A point in time with its time zone. */
  export type ZonedDateTime = globalThis.Temporal.ZonedDateTime
}
