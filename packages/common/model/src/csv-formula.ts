/**
 * A CSV cell that a spreadsheet would run as a formula gets an apostrophe before it (CWE-1236).
 * The patterns are valid in JavaScript and in RE2, so that DuckDB can apply the same rule.
 */
export const formulaPattern = /^(?:[\t\r\n]|[\s\v\p{Z}\p{Cf}]*[=+\-@＝＋－＠])/u
export const negativeNumberPattern = /^-\d+(?:\.\d+)?$/

export function escapeFormula(cell: string): string {
  return formulaPattern.test(cell) && !negativeNumberPattern.test(cell) ? `'${cell}` : cell
}
