/** A recursive-descent parser for proto2, proto3 and edition 2023. */
import { type Budget, checkNameLength, invalid } from '../limits.ts'
import {
  type Container,
  type Enum,
  edition,
  emptyMessage,
  type Field,
  type Message,
  type Method,
  maxEnumNumber,
  maxFieldNumber,
  type Option,
  type Payload,
  type ProtoFile,
  type Range,
  type Reserved,
  type Service,
} from './model.ts'
import { Tokens } from './tokens.ts'

export function parseProto(text: string, budget: Budget): ProtoFile {
  return new Parser(text, budget).file()
}

class Parser {
  readonly #in: Tokens
  readonly #budget: Budget

  constructor(text: string, budget: Budget) {
    this.#in = new Tokens(text, budget)
    this.#budget = budget
  }

  file(): ProtoFile {
    const file: ProtoFile = {
      kind: 'file',
      syntax: this.#syntax(),
      package: '',
      imports: [],
      options: [],
      messages: [],
      enums: [],
      extends: [],
      services: [],
    }
    while (this.#in.peek() !== undefined) {
      if (this.#in.accept(';') || this.#option(file.options) || this.#definition(file)) continue
      if (file.package === '' && this.#in.match(/package\b/y)) {
        file.package = this.#terminated(this.#in.dottedName())
      } else if (this.#in.match(/import\b/y)) {
        const modifier = this.#in.match(/(public|weak)\b/y)
        const path = checkNameLength(this.#terminated(this.#in.string()).toString())
        file.imports.push({ path, modifier })
      } else if (this.#in.match(/service\b/y)) {
        file.services.push(this.#service())
      } else {
        this.#in.fail('a declaration such as message, enum or import')
      }
    }
    return file
  }

  #syntax(): string | undefined {
    const keyword = this.#in.match(/(syntax|edition)\b/y)
    if (keyword === undefined) return undefined
    this.#in.expect('=')
    const value = this.#terminated(this.#in.string()).toString()
    const allowed = keyword === 'syntax' ? ['proto2', 'proto3'] : [edition]
    if (!allowed.includes(value))
      invalid(`${keyword} must be ${allowed.join(' or ')}, got ${value}`)
    return value
  }

  #terminated<T>(statement: T): T {
    this.#in.expect(';')
    return statement
  }

  /** Parses statements in braces, and collects options if the block can have them. */
  #block(options: Option[] | undefined, statement: () => void): void {
    this.#in.expect('{')
    this.#budget.spend(128)
    while (!this.#in.accept('}')) {
      if (this.#in.accept(';') || (options && this.#option(options))) continue
      this.#budget.nested(statement)
    }
  }

  #option(options: Option[]): boolean {
    if (!this.#in.match(/option(?![\w.])/y)) return false
    options.push(this.#terminated(this.#in.option()))
    return true
  }

  #definition(parent: Container): boolean {
    const keyword = this.#in.match(/(message|enum|extend)(?![\w.])/y)
    if (keyword === 'message') parent.messages.push(this.#message(this.#in.identifier()))
    if (keyword === 'enum') parent.enums.push(this.#enum())
    if (keyword === 'extend')
      parent.extends.push({ extendee: this.#in.typeName(), fields: this.#fields() })
    return keyword !== undefined
  }

  #message(name: string): Message {
    const message = emptyMessage(name)
    this.#block(message.options, () => {
      const keyword = this.#in.match(/(oneof|reserved|extensions)(?![\w.])/y)
      if (keyword === 'oneof') {
        const options: Option[] = []
        message.oneofs.push({ name: this.#in.identifier(), options, fields: this.#fields(options) })
      } else if (keyword === 'reserved') {
        message.reserved.push(this.#reserved(maxFieldNumber))
      } else if (keyword === 'extensions') {
        const ranges = [this.#range(maxFieldNumber)]
        while (this.#in.accept(',')) ranges.push(this.#range(maxFieldNumber))
        message.extensions.push({ ranges, options: this.#terminated(this.#in.bracketedOptions()) })
      } else if (!this.#definition(message)) {
        message.fields.push(this.#field())
      }
    })
    return message
  }

  #fields(options?: Option[]): Field[] {
    const fields: Field[] = []
    this.#block(options, () => fields.push(this.#field()))
    return fields
  }

  #field(): Field {
    const label = this.#in.match(/(optional|required|repeated)(?![\w.])/y)
    let type = this.#in.typeName()
    let keyType: string | undefined
    if (type === 'map' && this.#in.accept('<')) {
      keyType = this.#in.identifier()
      this.#in.expect(',')
      type = this.#in.typeName()
      this.#in.expect('>')
    }
    // A map also declares an entry message.
    this.#budget.spend(keyType ? 256 : 64)
    const { name, number, options } = this.#assignment()
    if (type !== 'group' || this.#in.peek() !== '{') {
      return this.#terminated({ label, type, keyType, name, number, options })
    }
    return {
      label,
      type: name,
      name: name.toLowerCase(),
      number,
      options,
      group: this.#message(name),
    }
  }

  #assignment() {
    const name = this.#in.identifier()
    this.#in.expect('=')
    return { name, number: this.#in.integer(), options: this.#in.bracketedOptions() }
  }

  #enum(): Enum {
    const type: Enum = {
      kind: 'enum',
      name: this.#in.identifier(),
      options: [],
      values: [],
      reserved: [],
    }
    this.#block(type.options, () => {
      if (this.#in.match(/reserved\b/y)) type.reserved.push(this.#reserved(maxEnumNumber))
      else type.values.push(this.#terminated(this.#assignment()))
    })
    return type
  }

  #reserved(max: number): Reserved {
    if (this.#in.peek() === ';') this.#in.fail('a number or a name')
    return this.#in.list(';', () => {
      if (this.#in.isAtString) return this.#in.string().toString()
      return /[\d-]/.test(this.#in.peek() ?? '') ? this.#range(max) : this.#in.identifier()
    })
  }

  #range(max: number): Range {
    const start = this.#in.integer()
    if (!this.#in.match(/to\b/y)) return { start, end: undefined }
    return { start, end: this.#in.match(/max\b/y) ? max : this.#in.integer() }
  }

  #service(): Service {
    const service: Service = { name: this.#in.identifier(), options: [], methods: [] }
    this.#block(service.options, () => service.methods.push(this.#method()))
    return service
  }

  #method(): Method {
    if (!this.#in.match(/rpc\b/y)) this.#in.fail('rpc')
    const name = this.#in.identifier()
    const input = this.#payload()
    this.#in.expect('returns')
    const method: Method = { name, input, output: this.#payload(), options: [] }
    if (!this.#in.accept(';')) this.#block(method.options, () => this.#in.fail('an option'))
    return method
  }

  #payload(): Payload {
    this.#in.expect('(')
    const isStream = this.#in.match(/stream(?![\w.)])/y) !== undefined
    const type = this.#in.typeName()
    this.#in.expect(')')
    return { type, isStream }
  }
}
