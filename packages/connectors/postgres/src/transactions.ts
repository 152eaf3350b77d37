/**
 * Runs every statement in a transaction that has the connector's settings. Behind a pooler such as
 * PgBouncer, each transaction may get another server session, which the application uses too. A
 * setting of the session would be lost for the connector, and would leak to the application.
 */
import pg from 'pg'

type Statement = string | pg.QueryConfig
export type Send = (statement: Statement, values?: unknown[]) => Promise<pg.QueryResult>

/** The statement that turns off those of the timeouts that the server has. */
export function withoutTimeouts(
  names: readonly string[],
  scope: 'session' | 'transaction',
): string {
  return `SELECT set_config(name, '0', ${scope === 'transaction'})
    FROM unnest('{${names}}'::text[]) name WHERE current_setting(name, true) <> '0'`
}

/** A read of a whole table takes as long as it must. */
export const unlimitedTime = withoutTimeouts(
  ['statement_timeout', 'transaction_timeout', 'idle_in_transaction_session_timeout'],
  'transaction',
)

/** The statement that sets these for one transaction. Empty values are left as they are. */
export function localSettings(settings: Readonly<Record<string, string>>): string {
  const calls = Object.entries(settings).flatMap(([name, value]) =>
    value === '' ? [] : `set_config('${name}', ${pg.escapeLiteral(value)}, true)`,
  )
  return `SELECT ${calls.join(', ')}`
}

/** For one caller at a time. */
export class Transactions {
  readonly #send: Send
  readonly #setUp: string
  #isOpen = false
  #pid: number | undefined

  /** @param setUp The statements with which each transaction starts. */
  constructor(send: Send, setUp: string) {
    this.#send = send
    this.#setUp = setUp
  }

  /** The server's process for the present transaction. */
  get pid(): number | undefined {
    return this.#pid
  }

  /** Returns the values of `items`, a select list that must not wait for locks. */
  async begin(mode = '', items: readonly string[] = []): Promise<Record<string, unknown>> {
    this.#isOpen = true
    this.#pid = undefined
    const select = `SELECT ${['pg_backend_pid() AS pid', ...items].join(', ')}`
    const results = await this.#send(`BEGIN ${mode}; ${this.#setUp}; ${select}`)
    const [row] = ((results as unknown as pg.QueryResult[]).at(-1) as pg.QueryResult).rows
    this.#pid = row.pid
    return row
  }

  /** Outside of a transaction, the statement gets its own. `COMMIT` and `ROLLBACK` end one. */
  async query(statement: Statement, values?: unknown[]): Promise<pg.QueryResult> {
    if (statement === 'COMMIT' || statement === 'ROLLBACK') this.#isOpen = false
    else if (!this.#isOpen) return this.run('', () => this.#send(statement, values))
    return this.#send(statement, values)
  }

  async run<T>(mode: string, action: () => Promise<T>): Promise<T> {
    let result: T
    try {
      await this.begin(mode)
      result = await action()
    } catch (error) {
      await this.abandon()
      throw error
    }
    await this.query('COMMIT')
    return result
  }

  /** Rolls back after an error. If the connection is lost, that error has the better reason. */
  async abandon(): Promise<void> {
    await this.query('ROLLBACK').catch(() => {})
  }
}
