import { Field, Options } from '../../components/controls.tsx'
import { type Fields, FormButton, parsePairs } from '../../components/dialog.tsx'
import { path } from '../../lib/api.ts'
import { mutate } from '../../lib/query.ts'

export function Produce({ topic }: { topic: string }) {
  const send = (field: Fields) => {
    const content = (part: string) => ({
      text: field(part),
      useSchema: field(`${part}-encoding`) === 'schema',
    })
    return mutate('POST', path`/topics/${topic}/records`, {
      key: field('key') === '' ? null : content('key'),
      value: field('value-encoding') === 'null' ? null : content('value'),
      partition: field('partition') === '' ? undefined : Number(field('partition')),
      headers: parsePairs(field('headers')),
    })
  }
  const encodings = (part: string) => ({
    text: 'As typed',
    schema: `Schema of ${topic}-${part}`,
  })
  return (
    <FormButton
      button={{ label: 'Produce', icon: 'plus', variant: 'primary' }}
      title={`Produce to ${topic}`}
      variant="wide"
      submitLabel="Send"
      onSubmit={send}
    >
      <div class="pair">
        <Field label="Key">
          <input name="key" placeholder="null" />
        </Field>
        <Field label="Key encoding">
          <select name="key-encoding">
            <Options of={encodings('key')} />
          </select>
        </Field>
      </div>
      <Field label="Value">
        <textarea name="value" rows={7} spellcheck={false} />
      </Field>
      <div class="pair">
        <Field label="Partition">
          <input name="partition" type="number" min="0" placeholder="By key" />
        </Field>
        <Field label="Value encoding">
          <select name="value-encoding">
            <Options of={{ ...encodings('value'), null: 'Null (tombstone)' }} />
          </select>
        </Field>
      </div>
      <Field label="Headers" hint="One name=value per line">
        <textarea name="headers" rows={2} />
      </Field>
    </FormButton>
  )
}
