/**
 * MySQL's JSON parser can change the last digit of a double, which its SQL parser does not. So a
 * document with such a number is built by functions, from SQL literals.
 */

/** A key with its colon, another string, punctuation, or a number or keyword. */
const token = /("[^"\\]*(?:\\.[^"\\]*)*")(\s*:)?|[{}[\],]|[\w.+-]+/g

/** The parser reads these exactly: 64-bit integers, and up to 15 digits without an exponent. */
function isSafe(scalar: string): boolean {
  if (!/^-?\d{17,20}$/.test(scalar)) return /^(?:[^\d-]|-?[\d.]{1,16}$)/.test(scalar)
  return BigInt(scalar) >= -(2n ** 63n) && BigInt(scalar) < 2n ** 64n
}

const punctuation: Readonly<Record<string, string>> = {
  '{': 'JSON_OBJECT(',
  '[': 'JSON_ARRAY(',
  '}': ')',
  ']': ')',
  ',': ',',
}

/** @param bind Adds a parameter, and returns its marker. */
export function jsonExpression(text: string, bind: (value: string) => string): string {
  // The server rejects malformed text. Only valid text may become SQL.
  if (text.matchAll(token).every(([each]) => isSafe(each)) || !isJson(text)) return bind(text)
  const expression = text.replace(token, (each, string?: string, colon?: string) => {
    if (string !== undefined && colon !== undefined)
      return `JSON_UNQUOTE(CAST(${bind(string)} AS JSON)),`
    if (!isSafe(each)) return /e/i.test(each) ? each : `${each}e0`
    return (each.length === 1 && punctuation[each]) || `CAST(${bind(each)} AS JSON)`
  })
  return `CAST(${expression} AS JSON)`
}

function isJson(text: string): boolean {
  try {
    JSON.parse(text)
    return true
  } catch {
    return false
  }
}
