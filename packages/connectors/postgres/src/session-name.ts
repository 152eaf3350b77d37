/** Columns of `pg_stat_activity`. A prepared transaction has no process. */
export interface SessionRow {
  readonly pid: number | null
  readonly user: string | null
  readonly application: string | null
}

/** Names a session for an operator. Its statement is omitted, because that may quote a row. */
export function sessionName({ pid, user, application }: SessionRow): string {
  if (!pid) return 'a prepared transaction'
  const details = [user && `user ${user}`, application && `application ${application}`]
  const text = details.filter(Boolean).join(', ')
  return text === '' ? `process ${pid}` : `process ${pid} (${text})`
}
