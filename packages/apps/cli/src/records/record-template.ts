/** `-f '%p %o %k %v\n'`: the template for printing a record. */
import type { ConsumedRecord } from '@naru/client'

type Part = (record: ConsumedRecord) => string | Buffer

const empty = Buffer.alloc(0)

const placeholders: Readonly<Record<string, Part>> = {
  k: ({ key }) => key ?? empty,
  v: ({ value }) => value ?? empty,
  o: ({ offset }) => offset.toString(),
  p: ({ partition }) => String(partition),
  t: ({ topic }) => topic,
  T: ({ timestamp }) => timestamp.toString(),
  h: ({ headers }) => headers.map(({ key, value }) => `${key}=${value ?? ''}`).join(','),
  '%': () => '%',
}

const escapes: Readonly<Record<string, string>> = {
  n: '\n',
  t: '\t',
  r: '\r',
  '0': '\0',
  '\\': '\\',
}

export const templateGrammar = `  %k key  %v value  %o offset  %p partition  %t topic  %T timestamp in ms  %h headers  %% a percent sign
  \\n \\t \\r \\0 \\\\ are escape sequences; keys and values are printed as raw bytes`

/** Compiles a template to a formatter, or returns its first invalid sequence. */
export function parseTemplate(text: string): ((record: ConsumedRecord) => Buffer) | string {
  const parts: Part[] = []
  for (const [token] of text.matchAll(/[%\\].?|[^%\\]+/gsu)) {
    const compiled = token.startsWith('%') ? placeholders[token[1] ?? ''] : literal(token)
    if (compiled === undefined) return token
    parts.push(compiled)
  }
  return (record) =>
    Buffer.concat(
      parts.map((part) => {
        const printed = part(record)
        return typeof printed === 'string' ? Buffer.from(printed) : printed
      }),
    )
}

function literal(token: string): Part | undefined {
  if (!token.startsWith('\\')) return () => token
  const character = escapes[token[1] ?? '']
  return character === undefined ? undefined : () => character
}
