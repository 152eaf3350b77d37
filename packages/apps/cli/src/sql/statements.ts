export interface Statement {
  /** The statement without its semicolon and leading comments. */
  readonly text: string
  /** The index of `text` in the script. */
  readonly start: number
  readonly isLast?: boolean
}

export interface Script {
  readonly statements: readonly Statement[]
  /** What follows the last semicolon, unless that is only comments and whitespace. */
  readonly unterminated: Statement | undefined
}

/** An unclosed quote or comment extends to the end, so that the shell waits for more input. */
const tokens = /(--.*|\/\*[\s\S]*?\*\/|\s+)|\/\*[\s\S]*|'[^']*'?|"[^"]*"?|`[^`]*`?|[\s\S]/gy

/** Splits at the semicolons outside of quotes and comments. */
export function splitStatements(script: string): Script {
  const statements: Statement[] = []
  let start: number | undefined
  for (const { 0: token, 1: ignorable, index } of script.matchAll(tokens)) {
    if (ignorable !== undefined) continue
    if (token !== ';') start ??= index
    else if (start !== undefined) {
      statements.push({ text: script.slice(start, index), start })
      start = undefined
    }
  }
  const unterminated = start === undefined ? undefined : { text: script.slice(start), start }
  return { statements, unterminated }
}

/** The statements of a complete script, whose last one needs no semicolon. */
export function scriptStatements(script: string): Statement[] {
  const { statements, unterminated } = splitStatements(script)
  const all = unterminated === undefined ? statements : [...statements, unterminated]
  return all.map((statement, index) => ({ ...statement, isLast: index === all.length - 1 }))
}
