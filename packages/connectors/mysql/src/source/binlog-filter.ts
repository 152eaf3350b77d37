import type { TableProblem } from '@naru/connect-api'
import type { Session } from '../connection.ts'
import { binlogStatus } from './binlog-position.ts'

/** The databases whose rows the server logs. Only a restart of the server changes them. */
export class BinlogFilter {
  readonly #included: readonly string[]
  readonly #ignored: readonly string[]
  readonly #foldsNames: boolean

  static async read(session: Session): Promise<BinlogFilter> {
    const status = await binlogStatus(session)
    const [included = '', ignored = ''] = [status['Binlog_Do_DB'], status['Binlog_Ignore_DB']]
    if (included + ignored === '') return new BinlogFilter('', '', false)
    const [server] = await session.query('SELECT @@lower_case_table_names AS mode')
    return new BinlogFilter(included, ignored, Number(server?.['mode']) !== 0)
  }

  /** The lists are separated by commas, as the server shows them. */
  constructor(included: string, ignored: string, foldsNames: boolean) {
    this.#foldsNames = foldsNames
    const split = (list: string) => (list === '' ? [] : this.#fold(list).split(','))
    this.#included = split(included)
    this.#ignored = split(ignored)
  }

  get isEmpty(): boolean {
    return this.#included.length + this.#ignored.length === 0
  }

  /** Undefined if the database is logged. With any `binlog-do-db`, the other option is ignored. */
  problemOf(db: string): TableProblem | undefined {
    const hasList = this.#included.length > 0
    const name = this.#fold(db)
    if (hasList ? this.#included.includes(name) : !this.#ignored.includes(name)) return undefined
    const option = hasList ? 'binlog-do-db' : 'binlog-ignore-db'
    return {
      reason: `The server's ${option} keeps database ${db} out of the binlog`,
      remedy: `Correct ${option} and restart the server, or exclude the table.`,
    }
  }

  #fold(text: string): string {
    return this.#foldsNames ? text.toLowerCase() : text
  }
}
