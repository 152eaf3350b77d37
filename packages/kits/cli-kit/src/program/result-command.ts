/** The starting points of a declaration: commands that already have the shared options. */
import { Command, type CommandUnknownOpts, Option } from '@commander-js/extra-typings'
import { usageError } from '../failure.ts'
import { type Format, formats, type View } from '../output/output.ts'
import { formatHelp } from './format-help.ts'
import { listLast } from './help.ts'
import { commandConfigOption, profileOption, timeoutOption, withCompletions } from './options.ts'

/** The text of `--format help`, for each option that `formatOption` has created. */
const formatHelpTexts = new WeakMap<object, () => string>()

/** A command that prints rows of `view` in one of the `allowed` formats. */
export function resultCommand<Row>(name: string, view: View<Row>, allowed?: readonly Format[]) {
  return listLast(new Command(name).addOption(formatOption(view, allowed)).addOption(jsonOption()))
}

/** A `resultCommand` with the options that `withClient` needs. */
export function clientCommand<Row>(name: string, view: View<Row>, allowed?: readonly Format[]) {
  return listLast(
    new Command(name)
      .addOption(formatOption(view, allowed))
      .addOption(jsonOption())
      .addOption(commandConfigOption())
      .addOption(profileOption())
      .option(
        '-b, --bootstrap <address>',
        'comma-separated host:port list (default: NARU_BOOTSTRAP, KAFKA_BOOTSTRAP_SERVERS, localhost:9092 to 9094)',
      )
      .option('--bootstrap-server <address>', 'alias for --bootstrap')
      .addOption(timeoutOption()),
  )
}

export function formatOption<Row>(view: View<Row>, allowed: readonly Format[] = formats) {
  const description = `${allowed.join(', ')}; "help" describes the fields`
  const option = new Option('--format <format>', description)
    .argParser((text) => parseFormat(text, allowed))
    .default('table')
  formatHelpTexts.set(option, () => formatHelp(view, allowed))
  return withCompletions(option, [...allowed, 'help'])
}

/** Actions read only `format`, which `applyJsonFlag` sets. */
export function jsonOption() {
  return new Option('--json', 'alias for --format json')
}

/** Returns undefined for a command without a `formatOption`. */
export function findFormatHelp({ options }: CommandUnknownOpts): (() => string) | undefined {
  return options.map((option) => formatHelpTexts.get(option)).find(Boolean)
}

/** Treats `--json` as `--format json`. */
export function applyJsonFlag(command: CommandUnknownOpts): void {
  const { json, format } = command.opts()
  if (json !== true || findFormatHelp(command) === undefined) return
  if (format !== 'json' && command.getOptionValueSource('format') === 'cli') {
    throw usageError(`--json and --format ${format} are mutually exclusive`, 'Use one of them')
  }
  command.setOptionValue('format', 'json')
}

function parseFormat(text: string, allowed: readonly Format[]): Format {
  const parsed = allowed.find((format) => format === text)
  if (parsed !== undefined) return parsed
  const hint = `Valid formats: ${allowed.join(', ')}; --format help describes them`
  throw usageError(`Unsupported format "${text}"`, hint)
}
