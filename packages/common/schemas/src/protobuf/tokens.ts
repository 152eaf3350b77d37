import { type Budget, checkNameLength, limits } from '../limits.ts'
import { Scanner } from '../scanner.ts'
import { parseInteger, unescapeBytes } from './literals.ts'
import { listOf, type MessageValue, type Option, type Value } from './model.ts'

const numberPattern =
  /[+-]?(?:0x[\da-f]{1,32}|(?:\d{1,400}(?:\.\d{0,400})?|\.\d{1,400})(?:e[+-]?\d{1,4})?|inf|nan)(?![\w.])/iy

/** The names, constants and options of the Protobuf language. */
export class Tokens extends Scanner {
  readonly #budget: Budget

  constructor(text: string, budget: Budget) {
    super(text, { hasComments: true })
    this.#budget = budget
  }

  get isAtString(): boolean {
    return this.peek() === '"' || this.peek() === "'"
  }

  identifier(): string {
    this.#budget.spend(4)
    return checkNameLength(this.match(/[A-Za-z_]\w*/y) ?? this.fail('a name'))
  }

  dottedName(): string {
    let name = this.identifier()
    while (this.accept('.')) name = checkNameLength(`${name}.${this.identifier()}`)
    return name
  }

  typeName(): string {
    return (this.accept('.') ? '.' : '') + this.dottedName()
  }

  integer(): number {
    this.#budget.spend(32)
    return Number(parseInteger(this.match(numberPattern) ?? '') ?? this.fail('an integer'))
  }

  /** Adjacent literals are concatenated. */
  string(): Buffer {
    if (!this.isAtString) this.fail('a string')
    const parts: Buffer[] = []
    while (this.isAtString) {
      const literal = this.quoted()
      this.#budget.spend(8 + literal.length / 2)
      parts.push(unescapeBytes(literal.slice(1, -1)))
    }
    return Buffer.concat(parts)
  }

  option(): Option {
    const part = () => (this.accept('(') ? this.#extensionKey(')') : this.identifier())
    const path: [string, ...string[]] = [part()]
    while (path.length < limits.maxDepth && this.accept('.')) path.push(part())
    this.expect('=')
    return { path, value: this.#value() }
  }

  bracketedOptions(): Option[] {
    return this.accept('[') ? this.list(']', () => this.option()) : []
  }

  #extensionKey(close: string): string {
    // The slash is part of the type URL of an `Any`.
    const name = this.typeName() + (this.accept('/') ? `/${this.dottedName()}` : '')
    this.expect(close)
    return `[${name}]`
  }

  #value(): Value {
    return this.accept('[') ? this.list(']', () => this.#element()) : this.#element()
  }

  #element(): Value {
    this.#budget.spend(4)
    return this.#budget.nested(() => {
      if (this.isAtString) return this.string()
      if (this.accept('{')) return this.#message('}')
      if (this.accept('<')) return this.#message('>')
      return this.match(numberPattern) ?? this.dottedName()
    })
  }

  #message(close: string): MessageValue {
    const message: MessageValue = new Map()
    while (!this.accept(close)) {
      const key = this.accept('[') ? this.#extensionKey(']') : this.identifier()
      this.accept(':')
      const value = this.#value()
      const items = listOf(message.get(key))
      for (const item of listOf(value)) items.push(item)
      message.set(key, message.has(key) ? items : value)
      this.match(/[,;]/y)
    }
    return message
  }
}
