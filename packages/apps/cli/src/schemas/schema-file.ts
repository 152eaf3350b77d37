import { extname } from 'node:path'
import { text } from 'node:stream/consumers'
import { usageError } from '@naru/cli-kit'
import type { Schema, SchemaReference, SchemaType } from '@naru/serdes'
import { openInput } from '../records/record-input.ts'

export interface SchemaFileOptions {
  readonly type?: Lowercase<SchemaType>
  readonly reference?: readonly SchemaReference[]
  readonly normalize?: boolean
}

const extensions: Partial<Record<string, SchemaType>> = {
  '.avsc': 'AVRO',
  '.json': 'JSON',
  '.proto': 'PROTOBUF',
}

export const schemaTypeOf = (file: string) => extensions[extname(file)]

export async function readSchema(
  file: string,
  { type, reference }: SchemaFileOptions = {},
): Promise<Schema> {
  const schemaType = (type?.toUpperCase() as SchemaType | undefined) ?? schemaTypeOf(file)
  if (schemaType === undefined) {
    throw usageError(
      `Cannot infer the schema type of ${file}`,
      'Add --type, or use the extension .avsc, .json or .proto',
    )
  }
  return { schemaType, schema: await text((await openInput(file)).stream), references: reference }
}
