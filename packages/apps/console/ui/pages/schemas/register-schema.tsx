import { Field, Options } from '../../components/controls.tsx'
import { type Fields, FormButton } from '../../components/dialog.tsx'
import { path } from '../../lib/api.ts'
import { mutate } from '../../lib/query.ts'
import { indentJson } from '../../lib/syntax.ts'

export const schemaTypes = { AVRO: 'Avro', JSON: 'JSON Schema', PROTOBUF: 'Protobuf' }

export interface SubjectVersion {
  readonly subject: string
  readonly version: number
  readonly id: number
  readonly schemaType?: keyof typeof schemaTypes
  readonly schema: string
  readonly references?: readonly object[]
}

export function schemaText({ schemaType, schema }: SubjectVersion): string {
  return schemaType === 'PROTOBUF' ? schema : indentJson(schema)
}

/** The dialog that registers a schema; with `base`, as the next version of that subject. */
export function RegisterSchema({ base }: { base?: SubjectVersion }) {
  const register = async (field: Fields) => {
    const body = {
      schemaType: field('type'),
      schema: field('schema'),
      references: base?.references,
    }
    await mutate('POST', path`/registry/subjects/${field('subject')}/versions`, body)
    location.hash = path`#/schemas/${field('subject')}`
  }
  const label = base ? 'New version' : 'Register schema'
  const type = base?.schemaType ?? 'AVRO'
  return (
    <FormButton
      button={{ label, icon: 'plus', variant: 'primary' }}
      title={label}
      variant="wide"
      submitLabel="Register"
      onSubmit={register}
    >
      <div class="pair">
        <Field label="Subject">
          <input name="subject" placeholder="orders-value" defaultValue={base?.subject} required />
        </Field>
        <Field label="Format">
          <select name="type">
            <Options of={{ [type]: schemaTypes[type], ...schemaTypes }} />
          </select>
        </Field>
      </div>
      <Field label="Schema">
        <textarea
          name="schema"
          rows={16}
          spellcheck={false}
          defaultValue={base && schemaText(base)}
          required
        />
      </Field>
    </FormButton>
  )
}
