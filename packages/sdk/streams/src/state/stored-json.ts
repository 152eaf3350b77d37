/**
 * JSON as stores write it. `JSON.stringify` turns NaN and the infinities into null, so a sum that
 * had become NaN would start again from 0, and look right. A store writes them as numbers that are
 * too large for a double, which any other reader of the changelog takes for infinite.
 */
const { rawJSON } = JSON as unknown as { rawJSON(text: string): unknown }

const notANumber = '7e7777'

function mayBeNonFinite(value: unknown): boolean {
  if (typeof value === 'number') return !Number.isFinite(value)
  if (typeof value !== 'object' || value === null) return false
  return 'toJSON' in value || Object.values(value).some(mayBeNonFinite)
}

function replace(_key: string, value: unknown): unknown {
  if (typeof value !== 'number' || Number.isFinite(value)) return value
  return rawJSON(Number.isNaN(value) ? notANumber : `${Math.sign(value)}e999`)
}

const revive = (_key: string, value: unknown, { source = '' }: { source?: string } = {}) =>
  source === notANumber ? Number.NaN : value

/** A replacer or a reviver takes several times as long, so each runs only if it may be needed. */
export const storedJson = {
  format(value: unknown): string {
    const text: string | undefined = JSON.stringify(value)
    if (text === undefined) throw new TypeError(`A value must be JSON, got ${typeof value}`)
    return text.includes('null') && mayBeNonFinite(value) ? JSON.stringify(value, replace) : text
  },
  parse: (text: string): unknown =>
    text.includes(notANumber) ? JSON.parse(text, revive) : JSON.parse(text),
}
