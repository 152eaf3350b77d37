import { examples, integerList, Option } from '@naru/cli-kit/program'
import { inFlightOption, maxPartitions, rateOption, writeCommand } from '../bench-commands.ts'
import { runInterleaved } from '../interleaved-runs.ts'
import { measureWrites } from './produce.ts'

export const command = writeCommand('partitions', { batch: 16, size: 1024, megabytes: 2000 })
  .description('compare produce performance across partition counts')
  .addOption(
    new Option('-p, --partitions <numbers>', 'comma-separated partition counts')
      .argParser(integerList('--partitions', 1, maxPartitions))
      .default([10, 1000], '10,1000'),
  )
  .addOption(rateOption())
  .addOption(inFlightOption())
  .addHelpText(
    'after',
    examples('npm run bench -- partitions', 'npm run bench -- partitions -p 10,10000 --timeout 1m'),
  )

/** Runs the same load at several partition counts. The cost per record should stay constant. */
command.action((options) =>
  runInterleaved(options, options.partitions, (trial) => measureWrites(trial, options)),
)
