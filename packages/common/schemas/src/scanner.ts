import { invalid } from './limits.ts'

/** A cursor over text that skips whitespace and, optionally, C-style comments. */
export class Scanner {
  readonly #text: string
  readonly #hasComments: boolean
  #position = 0

  constructor(text: string, { hasComments }: { hasComments: boolean }) {
    this.#text = text
    this.#hasComments = hasComments
    this.#advance(text.startsWith('\ufeff') ? 1 : 0)
  }

  /** The next character, or undefined at the end. */
  peek(): string | undefined {
    return this.#text[this.#position]
  }

  accept(symbol: string): boolean {
    const isNext = this.#text.startsWith(symbol, this.#position)
    if (isNext) this.#advance(symbol.length)
    return isNext
  }

  expect(symbol: string): void {
    if (!this.accept(symbol)) this.fail(`'${symbol}'`)
  }

  /** Consumes a match of a sticky pattern. */
  match(pattern: RegExp): string | undefined {
    pattern.lastIndex = this.#position
    const token = pattern.exec(this.#text)?.[0]
    if (token !== undefined) this.#advance(token.length)
    return token
  }

  /** Consumes the string literal at the cursor. Quotes and escapes are kept. */
  quoted(): string {
    const start = this.#position
    let end = start + 1
    while (this.#text[end] !== this.#text[start]) {
      if (end >= this.#text.length) this.fail('a terminated string')
      end += this.#text[end] === '\\' ? 2 : 1
    }
    this.#advance(end + 1 - start)
    return this.#text.slice(start, end + 1)
  }

  /** Consumes comma-separated items and the symbol that closes them. */
  list<T>(close: string, item: () => T): T[] {
    if (this.accept(close)) return []
    const items = [item()]
    while (this.accept(',')) items.push(item())
    this.expect(close)
    return items
  }

  fail(expected: string): never {
    const before = this.#text.slice(0, this.#position)
    const line = before.split('\n').length
    const column = before.length - before.lastIndexOf('\n')
    const next = this.#text.slice(this.#position, this.#position + 20)
    const actual = next === '' ? 'the end of the schema' : JSON.stringify(next)
    return invalid(`Expected ${expected} at line ${line}, column ${column}, got ${actual}`)
  }

  #advance(count: number): void {
    const text = this.#text
    this.#position += count
    while (this.#position < text.length) {
      if (' \t\r\n'.includes(text.charAt(this.#position))) {
        this.#position++
      } else if (this.#hasComments && text.startsWith('//', this.#position)) {
        const end = text.indexOf('\n', this.#position)
        this.#position = end < 0 ? text.length : end
      } else if (this.#hasComments && text.startsWith('/*', this.#position)) {
        const end = text.indexOf('*/', this.#position + 2)
        if (end < 0) this.fail('a terminated comment')
        this.#position = end + 2
      } else {
        return
      }
    }
  }
}
