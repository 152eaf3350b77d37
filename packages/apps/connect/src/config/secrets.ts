/** Keeps secrets out of responses, statuses and logs. */
import { inspect } from 'node:util'
import type { LogFields, Logger } from '@naru/base'
import type { ConfigKeys, RawConfig } from '@naru/connect-api'
import { namesOf } from '@naru/connect-api/internal'
import { placeholderPatternOf } from '@naru/platform/config-providers'

export const hidden = '[hidden]'

const placeholderPattern = placeholderPatternOf(['file', 'dir', 'env'])

/** Replaces every known secret in a text. */
export type Redact = (text: string) => string

/** Covers the keys whose definition is not at hand, or is only a prefix. */
const secretName =
  /(password|passwd|passphrase|secret|token|credentials|license|authorization|connection\.?string|jaas\.config|user\.info|(secret|private|api|access|account|keystore)[._-]?key)$/i

/**
 * The password of a URL, or a query parameter that looks like a credential. A placeholder matches
 * in only one way, or backtracking would take exponential time.
 */
const embeddedSecret =
  /(?<=:\/\/[^/:@\s]{0,256}:)(?:\$\{[^${}]*\}|(?!\$\{[^${}]*\})[^/\s])+(?=@)|(?<=(?:^|[?&;])[\w.-]{0,32}(?:password|pwd|secret|token|key|sig|signature)=)[^&;\s]+/gi

/** A name that ends in `.*` stands for every key with that prefix. */
function matcherOf(patterns: readonly string[]): (name: string) => boolean {
  const names = new Set(patterns)
  const prefixes = patterns.filter((name) => name.endsWith('.*')).map((name) => name.slice(0, -1))
  return (name) => names.has(name) || prefixes.some((prefix) => name.startsWith(prefix))
}

function secretKeys(keys: ConfigKeys): (name: string) => boolean {
  const passwords = Object.entries(keys).filter(([, { type }]) => type === 'password')
  const isPassword = matcherOf(passwords.flatMap(([name, key]) => namesOf(name, key)))
  return (name) => isPassword(name) || secretName.test(name)
}

/**
 * Adds a password key for each of `names` that `keys` does not define, because it may be a secret
 * that is misspelled, or meant for a Java library. A prefix that is only ignored defines nothing.
 */
export function withUnknownKeys(keys: ConfigKeys, names: readonly string[]): ConfigKeys {
  const isKnown = matcherOf(
    Object.entries(keys).flatMap(([name, key]) =>
      namesOf(name, key).filter((each) => key.effect === undefined || !each.endsWith('.*')),
    ),
  )
  const password = { type: 'password', documentation: '' } as const
  const unknown = names.filter((name) => !isKnown(name))
  return { ...keys, ...Object.fromEntries(unknown.map((name) => [name, password])) }
}

/** The config as responses show it. Placeholders stay visible. */
export function redactConfig(raw: RawConfig, keys: ConfigKeys): RawConfig {
  const isSecret = secretKeys(keys)
  const mask = (text: string) => (text.replace(placeholderPattern, '') === '' ? text : hidden)
  return Object.fromEntries(
    Object.entries(raw).map(([name, value]) => [
      name,
      isSecret(name) ? mask(value) : value.replace(embeddedSecret, mask),
    ]),
  )
}

/**
 * Keeps only the scheme and the hosts of each URL, and the database of one that is not HTTP. Any
 * other part may be a secret that no pattern finds, such as the path of a webhook. A key such as
 * `http.request.parameters` holds the query of a URL.
 */
export function redactUrls(config: RawConfig): RawConfig {
  const redact = (name: string, value: string) => {
    if (name.endsWith('.parameters') && value !== '') return hidden
    const start = value.indexOf('://') + '://'.length
    if (start < '://'.length) return value
    const scheme = value.slice(0, start)
    const rest = value.slice(start)
    const end = rest.search(/https?:\/\/$/i.test(scheme) ? /(?<![:/])\/.|[?#;\s]/s : /[?#;\s]/)
    const at = rest.lastIndexOf('@')
    // The `@` may end a password or be a part of a parameter.
    if (end >= 0 && end < at) return scheme + hidden
    const userInfo = at < 0 ? '' : `${hidden}@`
    const hosts = end < 0 ? rest.slice(at + 1) : rest.slice(at + 1, end + 1) + hidden
    return scheme + userInfo + hosts
  }
  return Object.fromEntries(
    Object.entries(config).map(([name, value]) => [name, redact(name, value)]),
  )
}

/** Lets a client change a config that it has read, without knowing the secrets in it. */
export function restoreSecrets(raw: RawConfig, stored: RawConfig, keys: ConfigKeys): RawConfig {
  const shown = redactConfig(stored, keys)
  return Object.fromEntries(
    Object.entries(raw).map(([name, value]) => [
      name,
      value === shown[name] ? (stored[name] ?? value) : value,
    ]),
  )
}

/**
 * Redacts the secrets in a resolved config, and the `provided` values.
 *
 * A gap in a text that the reader can guess reveals the secret, as `jdbc:[hidden]ql` does. A secret
 * that could be a word or a number is therefore replaced only as a whole word. One that the config
 * shows anyway, such as a password that equals the user name, is not replaced at all.
 */
export function createRedactor(
  raw: RawConfig,
  config: RawConfig,
  keys: ConfigKeys,
  provided: readonly string[],
): Redact {
  const isSecret = secretKeys(keys)
  const literal = Object.entries(config).flatMap(([name, value]) => [
    ...(isSecret(name) ? [value] : []),
    ...(value.match(embeddedSecret) ?? []),
  ])
  const variants = new Set([...provided, ...literal].flatMap(variantsOf))
  const shown = Object.entries(redactConfig(raw, keys))
    .flat()
    .map((text) => text.replace(placeholderPattern, ' ').replaceAll(hidden, ' '))
  const patterns = [...variants]
    .filter((secret) => secret !== '')
    .sort((a, b) => b.length - a.length)
    .map((secret) => (/^(.{1,3}|[a-z]{1,15}|\d{1,15})$/i.test(secret) ? wholeWord(secret) : secret))
    .filter((pattern) => shown.every((text) => text.split(pattern).length === 1))
  // Not one regular expression: V8 rejects a large one, with an error that quotes it.
  return (text) =>
    patterns
      .reduce((parts, pattern) => parts.flatMap((part) => part.split(pattern)), [text])
      .join(hidden)
}

/** A word may also follow an escape sequence of a URL or a string literal. */
function wholeWord(text: string): RegExp {
  const start = String.raw`(?<=^|[^A-Za-z\d]|%[\dA-F]{2}|\\[nrt])`
  return new RegExp(`${start}${RegExp.escape(text)}(?![A-Za-z\\d])`)
}

/** The forms in which a driver may print a secret. */
function variantsOf(secret: string): string[] {
  const decoded = new URLSearchParams(`v=${secret}`).get('v') ?? ''
  const encoded = encodeURIComponent(secret.toWellFormed())
  const escaped = JSON.stringify(secret).slice(1, -1)
  return [secret, secret.trim(), encoded, escaped, secret.includes('%') ? decoded : secret]
}

/** Adds `context` to every line, and redacts the other fields. */
export function redactingLogger(logger: Logger, redact: Redact, context: LogFields): Logger {
  const clean = (value: unknown) => {
    if (typeof value === 'string') return redact(value)
    if (typeof value !== 'object' || value === null) return value
    return redact(
      value instanceof Error ? String(value) : inspect(value, { breakLength: Infinity }),
    )
  }
  const method =
    (level: 'debug' | 'info' | 'warn' | 'error') =>
    (event: string, fields: LogFields = {}) => {
      const entries = Object.entries(fields).map(([name, value]) => [name, clean(value)])
      logger[level](event, { ...context, ...Object.fromEntries(entries) })
    }
  return {
    debug: method('debug'),
    info: method('info'),
    warn: method('warn'),
    error: method('error'),
    child: (component) => redactingLogger(logger.child(component), redact, context),
  }
}
