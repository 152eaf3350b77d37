import { ConnectError } from '@naru/connect-api'

export interface JdbcUrl {
  readonly host: string
  readonly port: number | undefined
  readonly database: string
  readonly parameters: Readonly<Record<string, string>>
}

/** Parses `jdbc:SCHEME://HOST[:PORT]/DATABASE[?PARAMETERS]`. Errors never quote a password. */
export function parseJdbcUrl(text: string, scheme: string, supported: readonly string[]): JdbcUrl {
  const url = URL.parse(text.replace(/^jdbc:/, ''))
  if (url?.protocol !== `${scheme}:` || url.hostname === '' || url.pathname.length < 2) {
    throw new ConnectError(`connection.url must have the form jdbc:${scheme}://HOST:PORT/DATABASE`)
  }
  const parameters = Object.fromEntries(url.searchParams)
  if (url.username !== '' || parameters['password'] !== undefined) {
    // Only keys of the type `password` are redacted.
    throw new ConnectError('connection.url must not contain a password; use connection.password')
  }
  const unknown = Object.keys(parameters).find((name) => !supported.includes(name))
  if (unknown !== undefined) {
    throw new ConnectError(
      `connection.url parameter ${unknown} is not supported; expected ${supported.join(', ')}`,
    )
  }
  return {
    host: url.hostname.replace(/^\[|\]$/g, ''),
    port: url.port === '' ? undefined : Number(url.port),
    database: decodeURIComponent(url.pathname.slice(1)),
    parameters,
  }
}
