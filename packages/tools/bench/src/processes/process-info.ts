export interface ProcessInfo {
  readonly pid: number
  /** The program and its arguments. Outside Linux, arguments are split at spaces. */
  readonly command: readonly string[]
}
