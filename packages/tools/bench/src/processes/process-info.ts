export interface ProcessInfo {
  readonly pid: number
  readonly parent: number
  /** The program and its arguments. Without `context`, arguments are split at spaces. */
  readonly command: readonly string[]
  /** What else is needed to run the command again. Only Linux reports it. */
  readonly context?: {
    readonly directory: string
    readonly environment: Readonly<Record<string, string>>
  }
}
