/** Assembles a program from lazily loaded commands, so that a process loads only what it runs. */
import { Command, type CommandUnknownOpts } from '@commander-js/extra-typings'

/** Imports the module that declares a command. */
export type CommandLoader = () => Promise<{ readonly command: CommandUnknownOpts }>

/** Commands by name, in the order of `--help`. */
export type CommandTable = Readonly<Record<string, CommandLoader | CommandGroup>>

/** A command that only has subcommands, such as `naru topic`. */
export interface CommandGroup {
  readonly description: string
  readonly commands: CommandTable
  /** The subcommand that runs if the arguments name none. */
  readonly defaultCommand?: string
  /** Printed at the end of `--help`. */
  readonly helpText?: string
}

/** What the help of a parent shows of a command. */
export interface CommandSummary {
  /** Such as `<topic> [file]`. */
  readonly arguments: string
  readonly description: string
}

export interface Program {
  /** From `createProgram`. */
  readonly root: CommandUnknownOpts
  /** The commands by their heading in `--help`. */
  readonly sections: Readonly<Record<string, CommandTable>>
  /** By path, such as `topic create`. A command without one is loaded in order to be listed. */
  readonly summaries?: Readonly<Record<string, CommandSummary>>
}

interface Level {
  readonly parent: CommandUnknownOpts
  readonly path: readonly string[]
  readonly sections: Program['sections']
  readonly defaultCommand?: string | undefined
}

/** Adds the command that `args` select to `program.root`, and what help and errors may list. */
export async function loadCommands(program: Program, args: readonly string[]): Promise<void> {
  const { root, sections, summaries = {} } = program
  await addLevel({ parent: root, path: [], sections }, args, summaries)
}

/** Loads every command, for the checks and generators that need them all. */
export async function loadAllCommands(
  tables: readonly CommandTable[],
): Promise<[path: string, command: CommandUnknownOpts][]> {
  const all: [string, CommandUnknownOpts][] = []
  for (const [name, entry] of tables.flatMap((table) => Object.entries(table))) {
    if (typeof entry === 'function') all.push([name, await load(name, entry)])
    else
      for (const [path, command] of await loadAllCommands([entry.commands]))
        all.push([`${name} ${path}`, command])
  }
  return all
}

export function summarize(command: CommandUnknownOpts): CommandSummary {
  const terms = command.registeredArguments.map((argument) => {
    const name = `${argument.name()}${argument.variadic ? '...' : ''}`
    return argument.required ? `<${name}>` : `[${name}]`
  })
  return { arguments: terms.join(' '), description: command.description() }
}

async function addLevel(
  { parent, path, sections, defaultCommand }: Level,
  args: readonly string[],
  summaries: NonNullable<Program['summaries']>,
): Promise<void> {
  const tables = Object.values(sections)
  const index = args.findIndex((arg) => tables.some((table) => Object.hasOwn(table, arg)))
  // If the first argument is a command, nothing lists or runs its siblings.
  const isDirect = index === 0
  for (const [heading, table] of Object.entries(sections)) {
    parent.commandsGroup(heading)
    for (const [name, entry] of Object.entries(table)) {
      const isSelected = name === args[index]
      if (isDirect && !isSelected) continue
      if (typeof entry === 'function') {
        const isDefault = name === defaultCommand
        const summary = isSelected || isDefault ? undefined : summaries[[...path, name].join(' ')]
        const command = summary === undefined ? await load(name, entry) : placeholder(name, summary)
        parent.addCommand(command.copyInheritedSettings(parent), { isDefault })
        continue
      }
      const group = parent.command(name).description(entry.description)
      // A group would otherwise inherit the heading and the wording of its parent's `help`.
      group.helpCommand('help [command]', 'display help for command')
      if (entry.helpText !== undefined) group.addHelpText('after', entry.helpText)
      if (!isSelected) continue
      const level = {
        parent: group,
        path: [...path, name],
        sections: { 'Commands:': entry.commands },
        defaultCommand: entry.defaultCommand,
      }
      await addLevel(level, args.slice(index + 1), summaries)
    }
  }
}

async function load(name: string, loader: CommandLoader): Promise<CommandUnknownOpts> {
  const { command } = await loader()
  if (command.name() === name) return command
  throw new Error(`The module of the command ${name} must declare that name, got ${command.name()}`)
}

/** Stands in for a command that is only listed. */
function placeholder(name: string, summary: CommandSummary): CommandUnknownOpts {
  const command = new Command(name).description(summary.description)
  if (summary.arguments !== '') command.arguments(summary.arguments)
  return command.action(() => {
    throw new Error(`The command ${name} was selected, but not loaded`)
  })
}
