export const nameAdjustmentModes = ['none', 'avro', 'avro_unicode'] as const

/** Replaces the characters that Avro forbids in a name, as Debezium does. */
export function adjustName(name: string, mode: string): string {
  if (mode === 'avro') return name.replace(/\W/g, '_').replace(/^(?=\d)/, '_')
  if (mode !== 'avro_unicode') return name
  // The underscore starts an escape, so it is escaped too.
  return name.replace(
    /^\d|[^A-Za-z\d]/g,
    (character) => `_u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  )
}

/** The topic of `schema.table`, `database.table` or `database.collection`. */
export function changeTopic(
  config: { readonly 'topic.prefix': string; readonly 'topic.delimiter': string },
  name: string,
): string {
  const { 'topic.prefix': prefix, 'topic.delimiter': delimiter } = config
  return `${prefix}${delimiter}${name.replace('.', delimiter)}`.replace(/[^\w.-]/g, '_')
}
