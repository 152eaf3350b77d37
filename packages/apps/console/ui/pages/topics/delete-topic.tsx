import type { TopicDeletion } from '../../../src/api-types.ts'
import { Field } from '../../components/controls.tsx'
import { type Fields, FormButton } from '../../components/dialog.tsx'
import { path } from '../../lib/api.ts'
import { formatDuration } from '../../lib/format.ts'
import { mutate, useQuery } from '../../lib/query.ts'

export function DeleteTopic({ name }: { name: string }) {
  const remove = async (field: Fields) => {
    if (field('name') !== name) throw new Error(`Type "${name}" to confirm`)
    await mutate('DELETE', path`/topics/${name}`)
    location.hash = '#/topics'
  }
  return (
    <FormButton
      button={{ label: 'Delete', variant: 'danger' }}
      title={`Delete ${name}`}
      submitLabel="Delete topic"
      isDestructive
      onSubmit={remove}
    >
      <Consequences name={name} />
      <Field label="Type the name of the topic">
        <input name="name" autocomplete="off" required />
      </Field>
    </FormButton>
  )
}

/** Promises a way back only once the cluster has confirmed that there is one. */
function Consequences({ name }: { name: string }) {
  const { data } = useQuery<TopicDeletion>(path`/topics/${name}/deletion`)
  if (!data?.deleteDelayMs)
    return <p>This deletes every record of the topic, and cannot be undone.</p>
  return (
    <p>
      This deletes the topic, and the records that are not uploaded yet. The others stay in the
      object store for {formatDuration(data.deleteDelayMs)}. Until then,{' '}
      <code>naru topic restore {name}</code> brings them back, and{' '}
      <code>naru storage erase {name}</code> removes them.
    </p>
  )
}
