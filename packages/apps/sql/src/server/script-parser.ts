import { type Clock, TimeSlicer } from '@naru/base'
import { SqlError } from '../errors.ts'
import type { Statement } from '../parser/ast.ts'
import { checkQueryHints, statementsOf } from '../parser/parse.ts'

const maxStatements = 10_000
/** A statement is parsed without a pause, at a few microseconds per token. */
const maxTokens = 50_000
/** A script of this length costs no more than the rest of its request, and never has to wait. */
const shortLength = 1000

/** Parses the scripts of clients on the main thread, which must keep serving lookups and probes. */
export class ScriptParser {
  readonly #slicer: TimeSlicer

  constructor(clock: Clock) {
    this.#slicer = new TimeSlicer(clock)
  }

  async parse(script: string, variables?: Readonly<Record<string, unknown>>): Promise<Statement[]> {
    const statements: Statement[] = []
    const pause = async () => {
      if (script.length > shortLength && this.#slicer.shouldYield()) await this.#slicer.yield()
    }
    await pause()
    for (const statement of statementsOf(script, variables, maxTokens)) {
      checkQueryHints(script, statement)
      if (statements.push(statement) > maxStatements)
        throw new SqlError('LIMIT_EXCEEDED', `A request must have <= ${maxStatements} statements`)
      await pause()
    }
    return statements
  }
}
