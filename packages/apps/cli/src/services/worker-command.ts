import type { View } from '@naru/cli-kit'
import type { Endpoint } from '@naru/cli-kit/client'
import {
  Command,
  commandConfigOption,
  formatOption,
  jsonOption,
  Option,
  profileOption,
  timeoutOption,
} from '@naru/cli-kit/program'
import { describeUrl } from './endpoints.ts'

/** A command that calls the HTTP API of a worker. The URL may include `user:password@`. */
export function workerCommand<Row>(
  name: string,
  view: View<Row>,
  endpoint: Endpoint,
  timeoutMinutes?: number,
) {
  const timeout = timeoutOption()
  if (timeoutMinutes !== undefined) timeout.default(timeoutMinutes * 60_000, `${timeoutMinutes}m`)
  return new Command(name)
    .addOption(new Option('--url <url>', describeUrl('URL of a worker', endpoint)))
    .addOption(timeout)
    .addOption(commandConfigOption())
    .addOption(profileOption())
    .addOption(formatOption(view))
    .addOption(jsonOption())
}
