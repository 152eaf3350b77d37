/** Keeps secrets out of responses, statuses and logs. */
import { inspect } from 'node:util'
import type { LogFields, Logger } from '@naru/base'
import type { ConfigKeys, RawConfig } from '@naru/connect-api'
import { namesOf } from '@naru/connect-api/internal'
import { placeholderPattern } from './providers.ts'

export const hidden = '[hidden]'

/** Replaces every known secret in a text. */
export type Redact = (text: string) => string

/** Covers the keys that no installed connector defines. */
const secretName =
  /(password|passwd|passphrase|secret|token|credentials|jaas\.config|user\.info|(secret|private|api|access)[._]?key)$/i

/**
 * The password of a URL, or a query parameter that looks like a credential. A placeholder matches
 * in only one way, or backtracking would take exponential time.
 */
const embeddedSecret =
  /(?<=:\/\/[^/:@\s]{0,256}:)(?:\$\{[^${}]*\}|(?!\$\{[^${}]*\})[^/\s])+(?=@)|(?<=[?&;][\w.-]{0,32}(?:password|pwd|secret|token|key|sig|signature)=)[^&;\s]+/gi

function secretKeys(keys: ConfigKeys): (name: string) => boolean {
  const passwords = Object.entries(keys).filter(([, { type }]) => type === 'password')
  const names = new Set(passwords.flatMap(([name, key]) => namesOf(name, key)))
  return (name) => names.has(name) || secretName.test(name)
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

/** Redacts the secrets in a resolved config, and the `provided` values. */
export function createRedactor(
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
  const patterns = [...variants]
    .filter((secret) => secret !== '')
    .sort((a, b) => b.length - a.length)
    // A very short value, such as a number, would otherwise garble unrelated words.
    .map((secret) => (secret.length < 4 ? wholeWord(secret) : secret))
  // Not one regular expression: V8 rejects a large one, with an error that quotes it.
  return (text) =>
    patterns
      .reduce((parts, pattern) => parts.flatMap((part) => part.split(pattern)), [text])
      .join(hidden)
}

const wholeWord = (text: string) => new RegExp(`(?<!\\w)${RegExp.escape(text)}(?!\\w)`)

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
