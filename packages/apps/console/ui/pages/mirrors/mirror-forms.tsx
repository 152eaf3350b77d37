/** The changes that destroy nothing. Promotion and deletion are left to `naru mirror`. */
import { Field, Options } from '../../components/controls.tsx'
import { type Fields, FormButton } from '../../components/dialog.tsx'
import { path } from '../../lib/api.ts'
import { mutate } from '../../lib/query.ts'

const modes = {
  preserve: 'Preserve: same names and offsets, read-only until promoted',
  prefixed: 'Prefixed: ordinary topics named MIRROR.TOPIC',
}

const topicsOf = (field: Fields) => field('topics').match(/[^\s,]+/g) ?? []

function TopicsField() {
  return (
    <Field label="Topics" hint="Separated by commas. * matches any characters.">
      <input name="topics" placeholder="orders, clicks-*" required />
    </Field>
  )
}

export function CreateMirror() {
  const create = (field: Fields) =>
    mutate('POST', '/mirror/mirrors', {
      name: field('name'),
      source: field('source'),
      sourceConfig: field('sourceConfig') || undefined,
      mode: field('mode'),
      topics: topicsOf(field),
    })
  return (
    <FormButton
      button={{ label: 'Create mirror', icon: 'plus', variant: 'primary' }}
      title="Create a mirror"
      variant="wide"
      submitLabel="Create"
      onSubmit={create}
    >
      <div class="pair">
        <Field label="Name">
          <input name="name" autocomplete="off" required />
        </Field>
        <Field label="Source bootstrap servers">
          <input name="source" placeholder="host-1:9092,host-2:9092,host-3:9092" required />
        </Field>
      </div>
      <TopicsField />
      <Field label="Mode" hint="Both modes also copy the offsets of all consumer groups.">
        <select name="mode">
          <Options of={modes} />
        </select>
      </Field>
      <Field
        label="Source config"
        hint="For a secured source: a client properties file inside every worker's source.config.allowed.paths."
      >
        <input name="sourceConfig" placeholder="None" />
      </Field>
    </FormButton>
  )
}

export function AddTopics({ mirror }: { mirror: string }) {
  return (
    <FormButton
      button={{ label: 'Add topics', description: `Add topics to ${mirror}`, variant: 'small' }}
      title={`Add topics to ${mirror}`}
      submitLabel="Add"
      onSubmit={(field) =>
        mutate('POST', path`/mirror/mirrors/${mirror}/add`, { topics: topicsOf(field) })
      }
    >
      <TopicsField />
    </FormButton>
  )
}
