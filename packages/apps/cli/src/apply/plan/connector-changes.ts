/**
 * Plans the changes of connectors for `naru apply`. A Connect worker hides the secrets of a stored
 * config, so it is asked to compare configs itself, and the plan prints few values.
 */
import { hidden, redactConfig } from '@naru/connect/secrets'
import { secretNamesIn } from '../file/secrets.ts'
import { type Configs, type Connector, entriesOf, unlisted } from '../state.ts'
import { type Change, type Planning, transition } from './change.ts'

const publicKeys = new Set(['connector.class', 'tasks.max', 'topics', 'topics.regex'])
const about = (name: string) => ({ kind: 'connector', name, path: ['connectors', name] })

export function planConnectors(planning: Planning) {
  const { declared, observed, prune } = planning
  const updates = entriesOf(declared.connectors).flatMap(([name, connector]): Change[] => {
    const current = observed.connectors?.get(name)
    if (current !== undefined) return planUpdate(name, current, connector, planning)
    const { config, state = 'running' } = connector
    const details = [`connector.class: ${config['connector.class']}`, `state: ${state}`]
    const request = { type: 'createConnector', connector } as const
    return [{ ...about(name), action: 'create', details, request }]
  })
  const deletions = (prune ? unlisted(declared.connectors, observed.connectors) : []).map(
    ([name]): Change => ({
      ...about(name),
      action: 'delete',
      details: [],
      request: { type: 'deleteConnector' },
    }),
  )
  return { updates, deletions }
}

function planUpdate(name: string, current: Connector, connector: Connector, planning: Planning) {
  const { config, state = current.state } = connector
  const keys =
    planning.observed.changedKeys.get(name) ?? compare(name, current.config, config, planning)
  const changes: Change[] = []
  if (keys.length > 0) {
    const details = keys.map((key) => describe(key, current.config[key], config[key]))
    const request = { type: 'configureConnector', connector } as const
    changes.push({ ...about(name), action: 'update', details, request })
  }
  if (state !== undefined && state !== current.state) {
    const details = [transition('state', current.state, state)]
    const request = { type: 'setConnectorState', state } as const
    changes.push({ ...about(name), action: 'update', details, request })
  }
  // A connector is resumed after it has the new config, but paused or stopped before. It thus never
  // runs with a config that the file does not intend to run.
  return state === 'running' ? changes : changes.reverse()
}

/**
 * Returns the keys that differ, if the worker has not compared the configs itself. Secrets cannot
 * be compared here, so they count as changed only with `--rewrite-secrets`.
 */
function compare(name: string, shown: Configs, config: Configs, planning: Planning): string[] {
  const keys = Object.keys({ ...shown, ...config })
  const isUnknown = (key: string) =>
    shown[key] !== undefined &&
    config[key] !== undefined &&
    (shown[key].includes(hidden) || secretNamesIn(config[key]).length > 0)
  const unknown = keys.filter(isUnknown)
  if (planning.rewriteSecrets) return keys.filter((it) => isUnknown(it) || shown[it] !== config[it])
  if (unknown.length > 0) {
    planning.warnings.push(
      `the worker did not compare ${unknown.join(', ')} of connector ${name}; --rewrite-secrets sets them`,
    )
  }
  return keys.filter((key) => !isUnknown(key) && shown[key] !== config[key])
}

/**
 * Describes a changed key without revealing a secret. Only the worker knows which keys are secret,
 * and it shows that by hiding their current value, so the value of a new key is never printed. Nor
 * is a URL or a list of properties, of which any part may be a secret.
 */
function describe(key: string, before: string | undefined, after: string | undefined): string {
  if (before === undefined || after === undefined)
    return `${key}: ${before === undefined ? 'added' : 'removed'}`
  const isPlain = (text: string) =>
    !/^$|:\/\/|\$\{|=/.test(text) && !redactConfig({ [key]: text }, {})[key]?.includes(hidden)
  if (!isPlain(before) || !isPlain(after)) return `${key}: changed`
  // The old value is mostly left out, because an earlier file may have set it from a secret.
  return publicKeys.has(key) ? transition(key, before, after) : `${key}: changed to ${after}`
}
