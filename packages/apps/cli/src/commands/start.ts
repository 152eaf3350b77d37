import { Command, configOption, examples, setOption } from '@naru/cli-kit/program'

export const command = new Command('start')
  .description('run one broker in this process')
  .addOption(configOption('config file in server.properties format'))
  .addOption(setOption())
  .addHelpText(
    'after',
    examples(
      'naru start -c server.properties',
      'naru start --set log.dirs=/data --set listeners=PLAINTEXT://0.0.0.0:9092',
    ),
  )

command.action(async (options) => {
  const { runBroker } = await import('../broker/run-broker.ts')
  await runBroker(options)
})
