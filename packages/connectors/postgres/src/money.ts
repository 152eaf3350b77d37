/**
 * `money` is a count of the smallest unit of the currency in `lc_monetary`, which also decides its
 * text. The C locale has one text for all, but it always takes that unit for a hundredth.
 */
import { DataError } from '@naru/connect-api'

/** The decimal places of `money` in the session's locale. */
export const moneyScale = 'scale(0::money::numeric)'

/** The statement that selects the C locale, unless that would change the amounts. */
export function plainMoney(scope: 'session' | 'transaction'): string {
  return `SELECT set_config('lc_monetary', 'C', ${scope === 'transaction'}) WHERE ${moneyScale} = 2`
}

/** Returns the text of a decimal, in a session that has run `plainMoney`. */
export function parseMoney(text: string): string {
  if (/^-?\$[\d,]+\.\d\d$/.test(text)) return text.replace(/[$,]/g, '')
  throw new DataError('money must have two decimal places, and that of lc_monetary does not', {
    hint: 'Change the type of the column to numeric, or omit the column.',
  })
}
