import { sortedBy } from '../collections.ts'
import { Budget } from '../limits.ts'
import { quote } from './literals.ts'
import {
  type Container,
  type Enum,
  edition,
  type Field,
  type Message,
  type Method,
  maxEnumNumber,
  maxFieldNumber,
  type Numbered,
  type Option,
  type Payload,
  type ProtoFile,
  type Range,
  type Reserved,
  type Value,
} from './model.ts'

/** `bare` leaves out extensions and custom options other than Confluent's. */
type Style = 'canonical' | 'normalized' | 'bare'

/** Prints a file without comments, in the layout of Confluent's registry. */
export function printProto(file: ProtoFile, style: Style = 'canonical'): string {
  return new Printer(file, style).file()
}

/** Each non-empty section starts with a line break. */
function sections(parts: readonly string[][]): string {
  return parts.map((part) => (part.length === 0 ? '' : `\n${part.join('')}`)).join('')
}

function range({ start, end }: Range, max: number): string {
  return end === undefined ? `${start}` : `${start} to ${end === max ? 'max' : end}`
}

class Printer {
  readonly #budget = new Budget()
  readonly #file: ProtoFile
  readonly #style: Style

  constructor(file: ProtoFile, style: Style) {
    this.#file = file
    this.#style = style
  }

  file(): string {
    const file = this.#file
    const keyword = file.syntax === edition ? 'edition' : 'syntax'
    const syntax = file.syntax ? `${keyword} = ${quote(file.syntax)};\n` : ''
    const imports = sortedBy(file.imports, ({ modifier }) => modifier ?? '').map(
      ({ path, modifier }) => `import ${modifier ? `${modifier} ` : ''}${quote(path)};\n`,
    )
    const services = file.services.map(({ name, options, methods }) =>
      this.#block(`service ${name}`, [
        this.#statements(options),
        methods.map((method) => this.#method(method)),
      ]),
    )
    const body = sections([
      imports,
      this.#statements(file.options),
      this.#types(file),
      this.#extends(file),
      services,
    ])
    return syntax + (file.package && `package ${file.package};\n`) + body
  }

  #indent(text: string): string {
    const lines = this.#budget.text(text).split('\n')
    this.#budget.spend(lines.length)
    return lines
      .map((line, index) => (line || index < lines.length - 1 ? `  ${line}` : ''))
      .join('\n')
  }

  #block(header: string, parts: readonly string[][]): string {
    return `${header} {${sections(parts.map((part) => part.map((text) => this.#indent(text))))}}\n`
  }

  #types({ messages, enums }: Container): string[] {
    return [
      ...messages.map((message) => this.#message(`message ${message.name}`, message)),
      ...enums.map((type) => this.#enum(type)),
    ]
  }

  #extends(parent: Container): string[] {
    if (this.#style === 'bare') return []
    return parent.extends.map(({ extendee, fields }) =>
      this.#block(`extend ${extendee}`, [this.#fields(fields)]),
    )
  }

  #message(header: string, message: Message): string {
    const extensions = message.extensions.map(({ ranges, options }) => {
      const numbers = ranges.map((element) => range(element, maxFieldNumber)).join(', ')
      return `extensions ${numbers}${this.#bracketed(options)};\n`
    })
    return this.#block(header, [
      this.#reserved(message.reserved, maxFieldNumber),
      this.#statements(message.options),
      this.#fields(message.fields.filter(({ group }) => !group)),
      message.oneofs.map(({ name, options, fields }) =>
        this.#block(`oneof ${name}`, [this.#statements(options), this.#fields(fields)]),
      ),
      this.#fields(message.fields.filter(({ group }) => group)),
      this.#style === 'bare' ? [] : extensions,
      this.#extends(message),
      this.#types(message),
    ])
  }

  #fields(fields: readonly Field[]): string[] {
    return fields.map((field) => {
      const { keyType, type, group } = field
      const label = field.label ? `${field.label} ` : ''
      if (group)
        return this.#message(
          `${label}group ${this.#assignment({ ...field, name: group.name })}`,
          group,
        )
      return `${label}${keyType ? `map<${keyType}, ${type}>` : type} ${this.#assignment(field)};\n`
    })
  }

  #assignment({ name, number, options }: Numbered): string {
    const rank = ({ path }: Option) => ['default', 'json_name'].indexOf(path[0])
    const ordered = this.#style === 'normalized' ? options : sortedBy(options, rank)
    return `${name} = ${number}${this.#bracketed(ordered)}`
  }

  #enum({ name, reserved, options, values }: Enum): string {
    const body = [
      ...this.#reserved(reserved, maxEnumNumber),
      ...this.#statements(options),
      ...values.map((value) => `${this.#assignment(value)};\n`),
    ]
    return this.#block(`enum ${name}`, [body])
  }

  #reserved(statements: readonly Reserved[], max: number): string[] {
    const print = (item: Range | string) => {
      if (typeof item !== 'string') return range(item, max)
      return this.#file.syntax === edition && /^[a-z_]\w*$/i.test(item) ? item : quote(item)
    }
    return statements.map((items) => `reserved ${items.map(print).join(', ')};\n`)
  }

  #method({ name, input, output, options }: Method): string {
    const payload = ({ type, isStream }: Payload) => `(${isStream ? 'stream ' : ''}${type})`
    const header = `rpc ${name} ${payload(input)} returns ${payload(output)}`
    const body = this.#statements(options)
    return `${body.length === 0 ? header : this.#block(header, [body]).trimEnd()};\n`
  }

  #statements(options: readonly Option[]): string[] {
    return this.#options(options).map((option) => `option ${option};\n`)
  }

  #bracketed(options: readonly Option[]): string {
    const items = this.#options(options)
    if (items.length === 0) return ''
    return ` [${items.length === 1 ? items[0] : this.#lines(items)}]`
  }

  #options(options: readonly Option[]): string[] {
    return options
      .filter(({ path }) => this.#style !== 'bare' || !/^\[(?!confluent\.)/.test(path[0]))
      .map(({ path, value }) => {
        const name = path.join('.').replaceAll('[', '(').replaceAll(']', ')')
        return this.#budget.text(`${name} = ${this.#value(value)}`)
      })
  }

  #value(value: Value): string {
    this.#budget.spend(Buffer.isBuffer(value) ? 1 + value.length / 2 : 1)
    if (typeof value === 'string') return this.#budget.text(value)
    if (Buffer.isBuffer(value)) return quote(value)
    if (Array.isArray(value)) return `[${this.#lines(value.map((item) => this.#value(item)))}]`
    return `{${this.#lines([...value].map(([key, item]) => `${key}: ${this.#value(item)}`))}}`
  }

  #lines(items: readonly string[]): string {
    return items.length === 0 ? '\n' : `\n${this.#indent(items.join(',\n'))}\n`
  }
}
