import { ConnectError } from '@naru/connect-api'

export interface JdbcUrl {
  readonly host: string
  readonly port: number | undefined
  /** Like the user and the password, empty if the URL has none. */
  readonly database: string
  readonly user: string
  readonly password: string
  readonly parameters: Readonly<Record<string, string>>
}

/** Parses `jdbc:SCHEME://HOST[:PORT][/DATABASE][?PARAMETERS]`. Errors never quote a password. */
export function parseJdbcUrl(text: string, scheme: string, supported: readonly string[]): JdbcUrl {
  const other = /^jdbc:(?!postgres|mysql|mariadb)(\w+):/.exec(text)?.[1]
  if (other !== undefined) {
    throw new ConnectError(
      `connection.url must be for PostgreSQL, MySQL or MariaDB, got jdbc:${other}. For other databases, run Kafka's own worker (docs/guides/JAVA-CONNECTORS.md)`,
    )
  }
  const url = URL.parse(text.replace(/^jdbc:/, ''))
  if (url?.protocol !== `${scheme}:` || url.hostname === '') {
    throw new ConnectError(`connection.url must have the form jdbc:${scheme}://HOST:PORT/DATABASE`)
  }
  // The worker hides a URL's password only up to one of these characters.
  if (text.includes('#') || /password=[^&]*[;\s]|\s.*@/i.test(text)) {
    throw new ConnectError("connection.url must percent-encode #, and a password's ; and spaces")
  }
  const {
    user = decodeURIComponent(url.username),
    password = decodeURIComponent(url.password),
    ...parameters
  } = Object.fromEntries(url.searchParams)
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
    user,
    password,
    parameters,
  }
}
