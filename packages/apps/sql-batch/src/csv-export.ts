import { type DuckDBConnection, DuckDBTypeId } from '@duckdb/node-api'
import { escapeFormula, formulaPattern, negativeNumberPattern } from '@naru/model'
import { quoteName, quoteText } from './column-types.ts'

const { BLOB, ENUM, UNION, VARCHAR, VARIANT } = DuckDBTypeId
/** The types whose text can begin with any character. */
const textTypes = new Set([BLOB, ENUM, UNION, VARCHAR, VARIANT])

/** A query that applies `escapeFormula` to the column names and the texts of `query`. */
export async function withoutFormulas(
  connection: DuckDBConnection,
  query: string,
): Promise<string> {
  const from = `FROM (${query}\n)`
  const result = await connection.run(`${from} LIMIT 0`)
  const columns = result.columnNames().map((name, index) => {
    const column = `#${index + 1}`
    const value = textTypes.has(result.columnTypeId(index)) ? escaped(`${column}::VARCHAR`) : column
    return `${value} AS ${quoteName(escapeFormula(name))}`
  })
  return `SELECT ${columns.join(', ')} ${from}`
}

function escaped(text: string): string {
  const matches = ({ source }: RegExp) => `regexp_matches(${text}, ${quoteText(source)})`
  const isFormula = `${matches(formulaPattern)} AND NOT ${matches(negativeNumberPattern)}`
  return `CASE WHEN ${isFormula} THEN '''' || ${text} ELSE ${text} END`
}
