/** Parses command lines as Kafka's tools do. Pure. */

/** A `list` option may be repeated. */
type OptionTypes = Readonly<Record<string, 'flag' | 'value' | 'list'>>

export class ToolArguments<Name extends string> {
  readonly positionals: string[] = []
  readonly #values = new Map<string, string[]>()

  /**
   * As in Kafka, an option may have one hyphen or two, and may be abbreviated.
   *
   * @throws Error that names an unknown option, or an argument beyond `maxPositionals`.
   */
  constructor(
    args: readonly string[],
    types: OptionTypes & Record<Name, unknown>,
    maxPositionals = 0,
  ) {
    const rest = args.values()
    for (const arg of rest) {
      const [, given, inline] = /^--?([^=]+)(?:=(.*))?$/s.exec(arg) ?? []
      if (given === undefined) {
        if (this.positionals.push(arg) > maxPositionals)
          throw new Error(`Unexpected argument ${arg}`)
        continue
      }
      const name = expand(given, Object.keys(types))
      if (types[name] === 'flag' && inline !== undefined)
        throw new Error(`--${name} takes no value`)
      const value = types[name] === 'flag' ? '' : (inline ?? rest.next().value)
      if (value === undefined) throw new Error(`--${name} requires a value`)
      const earlier = this.#values.get(name) ?? []
      if (types[name] === 'value' && earlier.length > 0)
        throw new Error(`--${name} must be given once`)
      this.#values.set(name, [...earlier, value])
    }
  }

  has(name: Name): boolean {
    return this.#values.has(name)
  }

  /** The values of all of `names`, which may be synonyms. */
  list(...names: Name[]): string[] {
    return names.flatMap((name) => this.#values.get(name) ?? [])
  }

  optional(...names: Name[]): string | undefined {
    return this.list(...names)[0]
  }

  required(...names: [Name, ...Name[]]): string {
    const value = this.optional(...names)
    if (value === undefined) throw new Error(`Missing required option --${names[0]}`)
    return value
  }

  integer(name: Name): number | undefined {
    const text = this.optional(name)
    return text === undefined ? undefined : parseInteger(`--${name}`, text)
  }

  /** Returns the one of `names` that is given, or `fallback` if none is. */
  oneOf<Choice extends Name>(names: readonly Choice[], fallback?: Choice): Choice {
    const [choice = fallback, ...others] = names.filter((name) => this.has(name))
    if (choice !== undefined && others.length === 0) return choice
    const count = fallback === undefined ? 'exactly' : 'at most'
    throw new Error(`Expected ${count} one of ${formatOptions(names)}`)
  }

  /**
   * Returns the one action that is given. `actions` lists the options that only some actions take,
   * which are rejected with the others.
   */
  action<Action extends Name>(actions: Readonly<Record<Action, readonly Name[]>>): Action {
    const names = Object.keys(actions) as Action[]
    const action = this.oneOf(names)
    const misplaced = names
      .flatMap((name) => actions[name])
      .find((name) => this.has(name) && !actions[action].includes(name))
    if (misplaced !== undefined) throw new Error(`--${misplaced} cannot be used with --${action}`)
    return action
  }

  /** Returns the first positional argument, which must be one of `commands`. */
  command<Command extends string>(...commands: Command[]): Command {
    const [given = 'none'] = this.positionals
    const command = commands.find((candidate) => candidate === given)
    if (command !== undefined) return command
    throw new Error(`The command must be ${commands.join(' or ')}, got ${given}`)
  }
}

export function parseInteger(subject: string, text: string): number {
  if (/^-?\d{1,15}$/.test(text)) return Number(text)
  throw new Error(`${subject} must be an integer, got ${text}`)
}

/** Parses `key=value` entries. With `supported`, rejects any other key. */
export function parsePairs(
  entries: readonly string[],
  supported?: readonly string[],
): Record<string, string> {
  return Object.fromEntries(
    entries.map((entry) => {
      const [, key, value] = /^\s*([^=]+?)\s*=(.*)$/s.exec(entry) ?? []
      if (key === undefined) throw new Error(`Expected key=value, got ${entry}`)
      if (supported?.includes(key) !== false) return [key, value as string]
      throw new Error(`Unsupported property ${key}; Naru supports ${supported.join(', ')}`)
    }),
  )
}

/** Parses `a=1,b=[2,3]`, in which brackets protect the commas of a value. */
export function parseBracketedPairs(text: string): Record<string, string> {
  const pairs = Object.entries(parsePairs(text.split(/,(?![^[]*\])/)))
  return Object.fromEntries(
    pairs.map(([key, value]) => [key, value.trim().replace(/^\[(.*)\]$/s, '$1')]),
  )
}

function expand(given: string, names: readonly string[]): string {
  if (names.includes(given)) return given
  const [name, other] = names.filter((candidate) => candidate.startsWith(given))
  if (name !== undefined && other === undefined) return name
  throw new Error(`Unsupported option --${given}; Naru supports ${formatOptions(names)}`)
}

function formatOptions(names: readonly string[]): string {
  return names.map((name) => `--${name}`).join(', ')
}
