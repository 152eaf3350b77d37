import { useEffect, useRef, useState } from 'preact/hooks'
import { Button, type ButtonProps, Field, Options } from '../../components/controls.tsx'
import { Dialog, Form } from '../../components/dialog.tsx'
import { LoadError, Notice } from '../../components/status.tsx'
import type { ApiError } from '../../lib/api.ts'
import { plural } from '../../lib/format.ts'
import { useQuery } from '../../lib/query.ts'
import {
  type Config,
  create,
  type Plugin,
  parseConfig,
  type Setting,
  settingsOf,
  update,
  validate,
} from './connect-api.ts'
import type { Connector } from './connector-state.ts'
import { identityKeys, SettingFields } from './setting-fields.tsx'

/** The button that creates a connector or, with `connector`, edits it. */
export function EditConnector({ connector }: { connector?: Connector }) {
  const [isOpen, setOpen] = useState(false)
  const close = () => setOpen(false)
  const button: ButtonProps = connector
    ? { label: 'Edit' }
    : { label: 'Create connector', icon: 'plus', variant: 'primary' }
  const title = connector ? `Edit ${connector.status.name}` : 'Create a connector'
  return (
    <>
      <Button {...button} onClick={() => setOpen(true)} />
      {isOpen && (
        <Dialog title={title} variant="wide editing" onClose={close}>
          <Editor connector={connector} onSaved={close} />
        </Dialog>
      )}
    </>
  )
}

function Editor({ connector, onSaved }: { connector: Connector | undefined; onSaved: () => void }) {
  // The list keeps refreshing, but changes are relative to the config that the user started from.
  const [stored] = useState(connector?.info.config)
  const draft = useDraft(stored)
  const { config, json } = draft
  const plugins = useQuery<Plugin[]>(stored ? undefined : '/connect/connector-plugins', Infinity)
  const type =
    connector?.status.type ??
    plugins.data?.find((plugin) => plugin.class === config['connector.class'])?.type
  const { settings, result, report, check } = useValidation(draft, type ?? '')
  const attempt = (action: () => unknown) => () => {
    report(undefined)
    Promise.try(action).catch(({ message }: Error) => report({ tone: 'bad', message }))
  }
  const save = async () => {
    report(undefined)
    const edited = draft.read()
    try {
      await (connector && stored ? update(connector.status.name, stored, edited) : create(edited))
      onSaved()
    } catch (error) {
      // The response has only a text. Validation attributes the errors to their keys.
      const isInvalid = (error as ApiError).status === 400
      if (!isInvalid || (await check(edited).catch(() => 0)) === 0) throw error
    }
  }
  // The JSON view, the name and the plugin have no place for errors of their own.
  const unplaced = settings
    .filter(({ name }) => json !== undefined || identityKeys.includes(name))
    .flatMap(({ name, errors }) => errors.map((error) => `${name}: ${error}`))
  return (
    <Form submitLabel={stored ? 'Save' : 'Create'} onSubmit={save}>
      <div class="cluster">
        <fieldset class="segmented" aria-label="View">
          <button type="button" aria-pressed={json === undefined} onClick={attempt(draft.showForm)}>
            Form
          </button>
          <button type="button" aria-pressed={json !== undefined} onClick={attempt(draft.showJson)}>
            JSON
          </button>
        </fieldset>
        <span class="spacer" />
        <Button label="Validate" icon="check" onClick={attempt(() => check(draft.read()))} />
      </div>
      {plugins.error && <LoadError error={plugins.error} />}
      {result && (
        <Notice tone={result.tone}>
          {result.message}
          {unplaced.map((error) => (
            <p key={error}>{error}</p>
          ))}
        </Notice>
      )}
      {json === undefined && !stored && <Identity draft={draft} plugins={plugins.data ?? []} />}
      {json === undefined && config['connector.class'] && (
        <SettingFields settings={settings} config={config} stored={stored} onChange={draft.set} />
      )}
      {json !== undefined && (
        <Field label="Config" hint="A hidden value that you leave as it is keeps its secret.">
          <textarea
            name="config"
            rows={18}
            spellcheck={false}
            value={json}
            onInput={({ currentTarget }) => draft.setJson(currentTarget.value)}
          />
        </Field>
      )}
    </Form>
  )
}

function Identity(props: { draft: Draft; plugins: readonly Plugin[] }) {
  const { config, set, replace } = props.draft
  const { name = '', 'connector.class': className = '' } = config
  const labels = props.plugins.map((plugin) => [
    plugin.class,
    `${plugin.class.split('.').at(-1)} (${plugin.type})`,
  ])
  return (
    <div class="pair">
      <Field label="Name">
        <input
          name="name"
          autocomplete="off"
          value={name}
          onInput={({ currentTarget }) => set('name', currentTarget.value)}
          required
        />
      </Field>
      <Field label="Plugin">
        <select
          name="connector.class"
          value={className}
          // The keys of one plugin mean nothing to another.
          onChange={({ currentTarget }) =>
            replace({ name, 'connector.class': currentTarget.value })
          }
          required
        >
          <Options of={{ [className]: className || 'Choose', ...Object.fromEntries(labels) }} />
        </select>
      </Field>
    </div>
  )
}

/** The config that is being edited. While the JSON view is open, its text is authoritative. */
function useDraft(stored: Config | undefined) {
  const [config, replace] = useState<Config>(stored ?? {})
  const [json, setJson] = useState<string>()
  /** Throws if the JSON is invalid. */
  const read = () => (json === undefined ? config : parseConfig(json))
  return {
    config,
    json,
    read,
    replace,
    setJson,
    set: (name: string, value: string | undefined) =>
      replace(({ [name]: _, ...others }) =>
        value === undefined ? others : { ...others, [name]: value },
      ),
    showJson: () => setJson(json ?? JSON.stringify(config, undefined, 2)),
    showForm() {
      replace(read())
      setJson(undefined)
    },
  }
}

type Draft = ReturnType<typeof useDraft>

interface Result {
  readonly tone: 'good' | 'bad'
  readonly message: string
}

/** Loads the settings of the config's plugin. `check` adds their errors, and counts them. */
function useValidation({ config, json }: Draft, type: string) {
  const [settings, setSettings] = useState<readonly Setting[]>([])
  const [result, report] = useState<Result>()
  const latest = useRef(0)
  const className = config['connector.class']
  /** Applies a response unless a later request has been sent. */
  const load = async (loading: Promise<Setting[]>) => {
    const request = ++latest.current
    const loaded = await loading
    if (request === latest.current) setSettings(loaded)
    return loaded
  }
  useEffect(() => {
    setSettings([])
    report(undefined)
    if (!className) return
    load(settingsOf(config, type)).catch(({ message }: Error) => report({ tone: 'bad', message }))
  }, [className])
  // A verdict on an earlier config would mislead.
  useEffect(() => report((last) => (last?.tone === 'good' ? undefined : last)), [config, json])
  const check = async (edited: Config) => {
    if (!edited['connector.class']) throw new Error('The config must have a connector.class')
    const { length } = (await load(validate(edited))).flatMap(({ errors }) => errors)
    report(
      length === 0
        ? { tone: 'good', message: 'The config is valid' }
        : { tone: 'bad', message: `The config has ${plural(length, 'error')}` },
    )
    requestAnimationFrame(() => {
      const [invalid, notice] = ['[aria-invalid=true]', '.notice'].map((selector) =>
        document.querySelector<HTMLElement>(`dialog.editing ${selector}`),
      )
      ;(invalid ?? notice)?.scrollIntoView({ block: 'center' })
      invalid?.focus()
    })
    return length
  }
  return { settings, result, report, check }
}
