import { parseArgs } from 'node:util'
import { services } from '@naru/launcher/services'
import { exitUnlessBrokerPlatform } from '@naru/platform/broker-platform'

const { positionals } = parseArgs({ options: { color: { type: 'string' } }, strict: false })
if (['start', 'dev', 'demo'].includes(positionals[0] ?? '')) exitUnlessBrokerPlatform()
const isBroker = positionals[0] === 'start'
const isService = services.some(({ name }) => name === positionals[0]) && positionals[1] === 'start'
if (isBroker || isService) {
  const flags = await import('@naru/runtime/v8-flags')
  if (isBroker) flags.relaunchWithFlags(flags.throughputFlags, flags.brokerVariables)
  else flags.relaunchWithFlags(flags.serviceFlagsOf(positionals[0]))
}

// Imported late, so that a relaunch does not load them twice.
if (process.argv[2] === 'kafka-tool') {
  // The scripts of the development image, which are no commands of the CLI.
  const { runKafkaTool } = await import('./kafka-tools/run-tool.ts')
  await runKafkaTool(process.argv.slice(3))
} else {
  const { program } = await import('./program.ts')
  const { runProgram } = await import('@naru/cli-kit/program')
  await runProgram(program(), process.argv.slice(2))
}
