import { Failure } from '@naru/cli-kit'
import { serviceFlagsOf } from '@naru/runtime/v8-flags'
import { describeEnd, outputHint } from '../brokers/broker-exit.ts'
import { installOptionalPackages } from '../optional-packages.ts'
import { ForkedServer, type LaunchOptions, type ProcessExit } from '../processes/forked-server.ts'
import { RotatingLog } from '../processes/rotating-log.ts'
import type { ServiceEntry } from './service-table.ts'

/** `naru NAME start` in a child process. */
export class LocalService extends ForkedServer<{ readonly url: string }> {
  constructor(
    { name, flags, logFile }: { name: string; flags: readonly string[]; logFile: string },
    options: LaunchOptions,
  ) {
    const args = [name, 'start', ...flags]
    super(
      {
        args,
        execArgv: serviceFlagsOf(name),
        output: new RotatingLog(logFile),
      },
      {},
      options,
    )
  }

  /** Calls back when the service begins to wait for its cluster, and when the reason changes. */
  onWaiting(listener: (reason: string) => void): void {
    let previous: string | undefined
    this.onMessage((message) => {
      const { event, reason } = message as { event?: string; reason: string }
      if (event !== 'waiting' || reason === previous) return
      previous = reason
      listener(reason)
    })
  }
}

/**
 * Installs the services' packages beforehand, so that it does not count against a startup timeout.
 *
 * @throws Failure if the installation fails.
 */
export function installServices(entries: readonly ServiceEntry[]): void {
  if (entries.some((entry) => entry.usesOptionalPackages)) installOptionalPackages()
}

export function serviceExitFailure(
  { description }: Pick<ServiceEntry, 'description'>,
  exit: ProcessExit,
): Failure {
  return new Failure('SERVICE_EXITED', `The ${description} ${describeEnd(exit)}`, {
    hint: outputHint(exit),
  })
}
