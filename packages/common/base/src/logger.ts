/**
 * Structured logger. `event` is a stable kebab-case name; fields are flat and must not contain
 * payloads or secrets.
 */
export interface Logger {
  debug(event: string, fields?: LogFields): void
  info(event: string, fields?: LogFields): void
  warn(event: string, fields?: LogFields): void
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
