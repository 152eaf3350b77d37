/**
 * Structured logger. `event` is a stable kebab-case name; fields are flat and must not contain
 * payloads or secrets.
 */
export interface Logger {
  /** Logs a detail that is useful only for diagnosis. */
  debug(event: string, fields?: LogFields): void
  /** Logs a normal event. */
  info(event: string, fields?: LogFields): void
  /** Logs a problem from which the process recovers. */
  warn(event: string, fields?: LogFields): void
  /** Logs a failure that needs an operator's attention. */
  error(event: string, fields?: LogFields): void
  /** A logger that adds `component` to every line. Nested components are joined with dots. */
  child(component: string): Logger
}

export type LogFields = Readonly<Record<string, unknown>>

/** Discards all output. For tests. */
export const silentLogger: Logger = {
  debug() {},
  info() {},
  warn() {},
  error() {},
  child: () => silentLogger,
}
