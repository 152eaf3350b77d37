import { executableOf, launchTemporaryCluster, type TemporaryCluster } from '@naru/launcher'
import type { Check, Suite } from '../runner.ts'
import { runsOf } from './cases.ts'
import { RequestFailure, type RestCase, runRestCase } from './rest-run.ts'

const passed = 'a pass'

const settingsOf = () => [
  'offsets.topic.num.partitions=1',
  'transaction.state.log.num.partitions=1',
  // The records of the cases are dated 1970, so retention would delete them during a run.
  'log.retention.check.interval.ms=86400000',
]

/** The cases in `sql/rest`, which run on a server and a broker. */
export const restSuite: Suite = function* (directory): Iterable<Check> {
  let cluster: Promise<TemporaryCluster> | undefined
  const run = async (test: RestCase) => {
    cluster ??= launchTemporaryCluster({
      executable: executableOf('@naru/cli', import.meta.url),
      brokers: 1,
      settingsOf,
    })
    return runRestCase(await cluster, test)
  }
  try {
    for (const { name, expectsError, load } of runsOf<RestCase>(directory, 'rest')) {
      const category = expectsError ? 'REST errors, with a code and the status' : 'REST results'
      const actual = () =>
        expectsError
          ? run(load()).then(
              () => 'no error',
              (error) => outcomeOf(error, load()),
            )
          : run(load()).then((mismatch) => mismatch ?? passed)
      yield { category, name, expected: passed, actual }
    }
  } finally {
    void cluster?.then((started) => started[Symbol.asyncDispose]())
  }
}

function outcomeOf(error: unknown, { expectedError = {}, statements }: RestCase): string {
  if (!(error instanceof RequestFailure)) throw error
  const { status = error.status, type = '' } = expectedError
  if (error.reason === undefined) return `an error without a code: ${error.message}`
  if (Number(status) !== error.status) return `status ${error.status}`
  const hasStatement =
    error.statementText?.includes(statements.at(-1) ?? '') ||
    !type.endsWith('KsqlStatementErrorMessage')
  return hasStatement ? passed : `the statement ${error.statementText}`
}
