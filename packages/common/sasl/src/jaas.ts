const value = String.raw`"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'|[^\s"';=]+`
const option = String.raw`\s+(${value})\s*=\s*(${value})`
const entry = new RegExp(
  String.raw`^\s*[\w.$]+\s+(?:required|requisite|sufficient|optional)((?:${option})*)\s*;\s*$`,
  'i',
)

export const jaasFormat = 'LoginModule required name="value" ...;'

/**
 * Returns the options of a `sasl.jaas.config` value (KIP-85), or undefined if it does not have
 * {@link jaasFormat}. The login module is ignored: the mechanism determines it.
 */
export function parseJaas(text: string): Map<string, string> | undefined {
  const options = entry.exec(text)?.[1]
  if (options === undefined) return undefined
  const pairs = options.matchAll(new RegExp(option, 'g'))
  return new Map(pairs.map(([, name = '', text = '']) => [unquote(name), unquote(text)]))
}

function unquote(text: string): string {
  return /^["']/.test(text) ? text.slice(1, -1).replace(/\\(.)/g, '$1') : text
}
