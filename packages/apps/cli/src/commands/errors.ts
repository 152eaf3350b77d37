import {
  kafkaEntry,
  printRows,
  styled,
  suggestion,
  table,
  usageError,
  type View,
} from '@naru/cli-kit'
import { examples, resultCommand } from '@naru/cli-kit/program'
import { type KafkaError, kafkaErrors, type NaruErrorEntry, naruErrors } from '@naru/model'

interface ErrorRow {
  readonly code: string
  readonly name: string
  readonly meaning: string
  readonly remedy: string | undefined
}

const view: View<ErrorRow> = {
  kind: 'ErrorList',
  name: ({ code }) => code,
  fields: [
    { name: 'code', type: 'string', value: ({ code }) => code },
    { name: 'name', type: 'string', value: ({ name }) => name },
    { name: 'meaning', type: 'string', value: ({ meaning }) => meaning },
    { name: 'remedy', type: 'string', in: 'wide', value: ({ remedy }) => remedy },
  ],
}

export const command = resultCommand('errors', view)
  .description('explain an error code, or list all codes')
  .argument('[code]')
  .addHelpText('after', examples('naru errors NARU-NET-004', 'naru errors 3'))

/** Explains an error code, or lists all codes if none is given. */
command.action((code, { format }) => {
  const all = rows()
  const result = code === undefined ? all : [lookUp(code, all)]
  const text = () =>
    code === undefined ? table(view, result, format) : result.map(formatText).join('')
  return printRows(view, result, { format, text })
})

function rows(): ErrorRow[] {
  const naru = Object.values<NaruErrorEntry>(naruErrors).sort((a, b) => (a.code < b.code ? -1 : 1))
  const kafka = Object.values<KafkaError>(kafkaErrors).sort((a, b) => a.code - b.code)
  return [
    ...naru,
    ...kafka.map((error) => {
      const { code, name, remedy } = kafkaEntry(error)
      return { code, name, meaning: error.message, remedy }
    }),
  ]
}

function lookUp(text: string, all: readonly ErrorRow[]): ErrorRow {
  const query = text.toUpperCase()
  const isNumber = /^-?\d+$/.test(query)
  const result = all.find(({ code, name }) => {
    return code === query || name === query || (isNumber && code === `KAFKA-${Number(query)}`)
  })
  if (result !== undefined) return result
  const names = all.flatMap(({ code, name }) => [code, name])
  const hint = suggestion(query, names, '`naru errors` lists all error codes')
  throw usageError(`Unknown error code ${text}`, hint)
}

function formatText({ code, name, meaning, remedy }: ErrorRow): string {
  const remedyLines = remedy === undefined ? [] : [`  Remedy: ${remedy}`]
  return `${[`${styled('bold', code)}  ${name}`, `  ${meaning}`, ...remedyLines].join('\n')}\n`
}
