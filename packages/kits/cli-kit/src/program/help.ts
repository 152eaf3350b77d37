/** The layout of `--help`. */
import { type CommandUnknownOpts, Help, type HelpConfiguration } from '@commander-js/extra-typings'
import { styled } from '../output/style.ts'

/** How often `listLast` has moved each option down. */
const ranks = new WeakMap<object, number>()

export const helpConfiguration: HelpConfiguration = {
  showGlobalOptions: true,
  styleTitle: (text) => styled('bold', text),
  // Omit `[options]`, which every command has.
  subcommandTerm: (command) => new Help().subcommandTerm(command).replace(' [options]', ''),
  visibleOptions(command) {
    // `--help` is not among the options of a command, and stays at the end.
    const own = new Set<object>(command.options)
    const rankOf = (option: object) => (own.has(option) ? (ranks.get(option) ?? 0) : Infinity)
    return new Help().visibleOptions(command).toSorted((a, b) => rankOf(a) - rankOf(b))
  },
  minWidthToWrap: 20,
}

/** Lists the current options of `command` below those that are added later. */
export function listLast<T extends Pick<CommandUnknownOpts, 'options'>>(command: T): T {
  for (const option of command.options) ranks.set(option, (ranks.get(option) ?? 0) + 1)
  return command
}

/** The text for `addHelpText('after', …)`. */
export function examples(...lines: readonly string[]): string {
  return `\nExamples:\n${lines.map((line) => `  $ ${line}`).join('\n')}`
}
