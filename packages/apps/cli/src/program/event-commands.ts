/** `naru events` and `naru top`. */

import { formats } from '@naru/cli-kit'
import { type Command, Option } from 'commander'
import { eventKinds, parseEventKinds } from '../cluster/event-kinds.ts'
import { defineClientCommand } from './command-views.ts'
import { duration } from './options.ts'

export function addEvents(naru: Command): void {
  const events = () => import('../commands/events.ts')
  const timeline = naru
    .command('events')
    .description('show cluster events: elections, ISR changes, fencing, topics, reassignments')
    .addOption(
      new Option('--since <time>', 'maximum event age; voters retain about a week')
        .argParser(duration('--since'))
        .default(3_600_000, '1h'),
    )
    .addOption(
      new Option('--kind <kinds>', `comma-separated list of ${eventKinds.join(', ')}`).argParser(
        parseEventKinds,
      ),
    )
    .option('--topic <name>', 'only events of this topic and its partitions')
    .option('-f, --follow', 'stream new events until interrupted')
  defineClientCommand(timeline, formats, events, [
    'naru events --since 10m',
    'naru events --follow --kind broker,leader',
    'naru events --topic orders',
    'naru events --since 7d --format json',
  ])
}

export function addTop(naru: Command): void {
  const top = () => import('../commands/top.ts')
  const live = naru
    .command('top')
    .description('live dashboard: brokers, topics, throughput, lag, events')
  defineClientCommand(live, ['table', 'json'], top, ['naru top', 'naru top --format json'])
}
