/**
 * A CSV cell that a spreadsheet would run as a formula gets an apostrophe before it (CWE-1236).
 * The patterns are valid in JavaScript and in RE2, so that DuckDB can apply the same rule.
 */
export const formulaPattern = '^(?:[\\t\\r\\n]|[\\s\\v\\p{Z}\ufeff]*[=+\\-@＝＋－＠])'
export const negativeNumberPattern = String.raw`^-\d+(?:\.\d+)?$`

const formula = new RegExp(formulaPattern, 'u')
const negativeNumber = new RegExp(negativeNumberPattern)

export function escapeFormula(cell: string): string {
  return formula.test(cell) && !negativeNumber.test(cell) ? `'${cell}` : cell
}
