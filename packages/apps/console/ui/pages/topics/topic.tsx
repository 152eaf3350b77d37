import type { Config, Topic as TopicDetails } from '../../../src/api-types.ts'
import { ConfigTable } from '../../components/config-table.tsx'
import { Field } from '../../components/controls.tsx'
import { type Fields, FormButton } from '../../components/dialog.tsx'
import { Page, Stats, Tabs } from '../../components/layout.tsx'
import { Loaded } from '../../components/status.tsx'
import { path } from '../../lib/api.ts'
import { formatBytes, formatCount } from '../../lib/format.ts'
import { mutate, useQuery } from '../../lib/query.ts'
import { Messages } from '../messages/messages.tsx'
import { Produce } from '../messages/produce.tsx'
import { Partitions, recordsIn } from './partitions.tsx'

export function Topic({ name }: { name: string }) {
  const query = useQuery<TopicDetails>(path`/topics/${name}`)
  const configsUrl = path`/topics/${name}/configs`
  const actions = query.data && (
    <>
      <DeleteTopic name={name} />
      <Produce topic={name} />
    </>
  )
  return (
    <Page title={name} parent={['Topics', '#/topics']} actions={actions}>
      <Loaded query={query}>
        {({ partitions, rate }) => (
          <>
            <Stats
              items={{
                Records: formatCount(
                  partitions.reduce((total, partition) => total + (recordsIn(partition) ?? 0n), 0n),
                ),
                Size: formatBytes(
                  partitions.reduce((total, { sizeBytes = 0 }) => total + sizeBytes, 0),
                ),
                Partitions: formatCount(partitions.length),
                Replicas: partitions[0]?.replicas.length,
                'Records in': `${formatCount(rate?.records ?? 0)}/s`,
              }}
            />
            <Tabs
              tabs={{
                Messages: <Messages topic={{ name, partitions }} />,
                Partitions: <Partitions partitions={partitions} />,
                Configuration: (
                  <ConfigTable
                    url={configsUrl}
                    action={(config) => <EditConfig url={configsUrl} config={config} />}
                  />
                ),
              }}
            />
          </>
        )}
      </Loaded>
    </Page>
  )
}

function EditConfig({
  url,
  config: { name, value, documentation },
}: {
  url: string
  config: Config
}) {
  return (
    <FormButton
      button={{ label: 'Edit', description: `Edit ${name}`, variant: 'small' }}
      title={name}
      submitLabel="Save"
      onSubmit={(field) => mutate('PATCH', url, { [name]: field('value') || null })}
    >
      <p class="muted">{documentation}</p>
      <Field label="Value" hint="Leave it empty to restore the default">
        <input name="value" defaultValue={value ?? ''} />
      </Field>
    </FormButton>
  )
}

function DeleteTopic({ name }: { name: string }) {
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
      <p>This deletes every record of the topic, and cannot be undone.</p>
      <Field label="Type the name of the topic">
        <input name="name" autocomplete="off" required />
      </Field>
    </FormButton>
  )
}
