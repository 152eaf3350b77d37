import { Field, Options } from '../../components/controls.tsx'
import { type Fields, FormButton } from '../../components/dialog.tsx'
import { LoadError, Notice } from '../../components/status.tsx'
import { type ApiError, path } from '../../lib/api.ts'
import { formatName } from '../../lib/format.ts'
import { mutate, useQuery } from '../../lib/query.ts'

export interface RegistryConfig {
  readonly compatibilityLevel?: string
}

const meanings = {
  BACKWARD: 'a new version reads the data of the last one',
  BACKWARD_TRANSITIVE: 'a new version reads the data of all earlier ones',
  FORWARD: 'the last version reads the data of a new one',
  FORWARD_TRANSITIVE: 'all earlier versions read the data of a new one',
  FULL: 'backward and forward',
  FULL_TRANSITIVE: 'backward and forward, for all versions',
  NONE: 'no checks',
}
const levels = Object.fromEntries(
  Object.entries(meanings).map(([level, meaning]) => [level, `${formatName(level)}: ${meaning}`]),
)

/** The dialog that changes the compatibility level of a subject, or else the global one. */
export function ChangeCompatibility({ subject }: { subject?: string }) {
  const url = subject === undefined ? '/registry/config' : path`/registry/config/${subject}`
  const save = async (field: Fields) => {
    const compatibility = field('compatibility')
    if (compatibility === '') throw new Error('The current level is not known yet')
    if (compatibility !== 'default') return mutate('PUT', url, { compatibility })
    // A subject without a config of its own already has the default.
    return mutate('DELETE', url).catch((error: ApiError) => {
      if (error.status !== 404) throw error
    })
  }
  return (
    <FormButton
      button={{ label: 'Compatibility' }}
      title={subject === undefined ? 'Global compatibility' : `Compatibility of ${subject}`}
      variant="wide"
      submitLabel="Save"
      onSubmit={save}
    >
      <LevelField url={url} isGlobal={subject === undefined} />
    </FormButton>
  )
}

function LevelField({ url, isGlobal }: { url: string; isGlobal: boolean }) {
  const { data, error } = useQuery<RegistryConfig>(url, Infinity)
  if (error && error.status !== 404) return <LoadError error={error} />
  if (!error && !data) return <div class="loading" role="status" aria-label="Loading" />
  const { compatibilityLevel: current = 'default', ...others } = data ?? {}
  const choices = { default: isGlobal ? "The registry's default" : 'The global level', ...levels }
  const names = Object.keys(others).join(', ')
  return (
    <>
      <Field
        label="Level"
        hint={`Applies to new versions${isGlobal ? ' of subjects without a level of their own' : ''}.`}
      >
        <select name="compatibility">
          <Options of={{ [current]: current, ...choices }} />
        </select>
      </Field>
      {names && <Notice tone="warn">{`A reset to the default also removes ${names}.`}</Notice>}
    </>
  )
}
