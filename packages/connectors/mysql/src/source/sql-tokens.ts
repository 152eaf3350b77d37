export interface Token {
  /** An unquoted word in upper case, or a symbol. Empty for quoted names and strings. */
  readonly key: string
  /** Defined if the token can be an identifier. */
  readonly name: string | undefined
  /** The number of open parentheses before the token. */
  readonly depth: number
  /** The index in the statement. */
  readonly start: number
}

export const sqlModes = { ansiQuotes: 1 << 2, noBackslashEscapes: 1 << 20 }

/** Skips the markers of a versioned comment, whose content the server executes. */
const tokenPattern =
  /[\t-\r ]+|(?:#|--(?=[\0- ]))[^\n]*|\/\*M?!\d*|\/\*.*?\*\/|\*\/(?!\*)|([\w$\x80-\uffff]+)|(.)/sy

/** Numbers and punctuation, such as the rows of a bulk insert. */
const numbersPattern = /[\d\t-\r ,().]*[,()]/y

/**
 * Yields the tokens of a statement. `skipsNumbers` leaves out the lists of numbers that follow a
 * comma or a parenthesis, and makes `depth` meaningless.
 */
export function* tokenize(sql: string, sqlMode: number, skipsNumbers = false): Generator<Token> {
  let isAfterDot = false
  let depth = 0
  for (let at = 0; at < sql.length;) {
    const start = at
    tokenPattern.lastIndex = at
    const [match, word, symbol] = tokenPattern.exec(sql) as RegExpExecArray
    at += match.length
    if (word !== undefined) {
      // A word after a dot is never a keyword.
      const name = isAfterDot || /\D/.test(word) ? word : undefined
      yield { key: isAfterDot ? '' : word.toUpperCase(), name, depth, start }
    } else if (symbol === '`' || symbol === '"' || symbol === "'") {
      const isName = symbol === '`' || (symbol === '"' && (sqlMode & sqlModes.ansiQuotes) !== 0)
      const hasEscapes = !isName && (sqlMode & sqlModes.noBackslashEscapes) === 0
      while (at < sql.length && (sql[at] !== symbol || sql[at + 1] === symbol)) {
        at += sql[at] === symbol || (hasEscapes && sql[at] === '\\') ? 2 : 1
      }
      const name = isName ? sql.slice(start + 1, at).replaceAll(symbol + symbol, symbol) : undefined
      yield { key: '', name, depth, start }
      at++
    } else if (symbol !== undefined) {
      yield { key: symbol, name: undefined, depth, start }
      if (symbol === '(') depth++
      if (symbol === ')') depth--
      if (skipsNumbers && (symbol === ',' || symbol === '(')) {
        numbersPattern.lastIndex = at
        if (numbersPattern.test(sql)) at = numbersPattern.lastIndex
      }
    }
    if (word !== undefined || symbol !== undefined) isAfterDot = symbol === '.'
  }
}

const windowSize = 4

/**
 * Gives access to tokens by index in constant memory, because a statement may have millions. Going
 * back by more than a few tokens reads the statement again.
 */
export class TokenWindow {
  readonly #open: () => Iterator<Token>
  readonly #recent: (Token | undefined)[] = []
  #tokens: Iterator<Token>
  #count = 0

  constructor(open: () => Iterator<Token>) {
    this.#open = open
    this.#tokens = open()
  }

  get(index: number): Token | undefined {
    if (index < this.#count - windowSize) {
      this.#tokens = this.#open()
      this.#count = 0
    }
    while (this.#count <= index) {
      this.#recent[this.#count++ % windowSize] = this.#tokens.next().value
    }
    return this.#recent[index % windowSize]
  }
}
