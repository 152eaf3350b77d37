import type { StartOptions } from '@naru/cli-kit'
import { integer, Option, type OptionsOf } from '@naru/cli-kit/program'

export function bootstrapOption() {
  return new Option(
    '-b, --bootstrap <host:port>',
    'brokers to connect to (default: localhost:9092 to 9094)',
  )
}

export function hostOption() {
  return new Option('--host <address>', 'address to listen on (default: 127.0.0.1)')
}

export function portOption(description: string) {
  return new Option('--port <port>', description).argParser(integer('--port', 0, 65_535))
}

export type ServiceStartOptions = StartOptions &
  OptionsOf<typeof bootstrapOption> &
  OptionsOf<typeof hostOption> &
  OptionsOf<typeof portOption>
