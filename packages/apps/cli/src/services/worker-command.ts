import type { View } from '@naru/cli-kit'
import {
  Command,
  commandConfigOption,
  formatOption,
  jsonOption,
  Option,
  profileOption,
  timeoutOption,
} from '@naru/cli-kit/program'

interface WorkerDefaults {
  /** The environment variable that holds the URL. */
  readonly variable: string
  readonly url: string
  /** The default of `--timeout`, if it is not that of the other commands. */
  readonly timeoutMinutes?: number
}

/** A command that calls the HTTP API of a worker. The URL may include `user:password@`. */
export function workerCommand<Row>(name: string, view: View<Row>, defaults: WorkerDefaults) {
  const { variable, url, timeoutMinutes } = defaults
  const timeout = timeoutOption()
  if (timeoutMinutes !== undefined) timeout.default(timeoutMinutes * 60_000, `${timeoutMinutes}m`)
  return new Command(name)
    .addOption(new Option('--url <url>', 'URL of a worker').env(variable).default(url))
    .addOption(timeout)
    .addOption(commandConfigOption())
    .addOption(profileOption())
    .addOption(formatOption(view))
    .addOption(jsonOption())
}
