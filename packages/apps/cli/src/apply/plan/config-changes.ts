/**
 * Plans the changes of the configs of the cluster, of brokers, of existing topics and of groups.
 *
 * A topic's retention comes from several *layers*: its own *override*, else the broker's dynamic
 * default, else the cluster's, else the broker's properties. A change of any layer can make brokers
 * delete records sooner. The plan reports that as a *loss*, which the user must confirm.
 */
import type { ConfigResource } from '@naru/client'
import { topicConfigKey } from '@naru/model'
import { configDifference, withChanges } from '../config-keys.ts'
import { type Configs, entriesOf, type Observation, type Path, unlisted } from '../state.ts'
import { type Change, type Loss, type Planning, type Request, transition } from './change.ts'
import { lossesBetween, type Retention, retentionKeys } from './retention.ts'

type ConfigChange = Change & { readonly request: Extract<Request, { type: 'alterConfigs' }> }
/** The overrides of a resource at some point of the plan. */
type Layers = (kind: ConfigResource['kind'], name: string) => Configs

const synonyms = retentionKeys.map((name) => topicConfigKey(name)?.synonym ?? '')

/**
 * The user may not read the configs of a hidden topic, so a changed default is tested against each
 * of these guesses. An override can make a default matter that is harmless to other topics.
 */
const possibleOverrides: readonly Configs[] = [
  {},
  // Depends on the defaults of both retention and compaction.
  { 'cleanup.policy': 'compact,delete' },
  // Loses records if the default policy gains `delete`, even if the default retention is unlimited.
  { 'retention.ms': '1' },
  // Depends on the defaults of local retention.
  {
    'cleanup.policy': 'delete',
    'remote.storage.enable': 'true',
    'retention.ms': '-1',
    'retention.bytes': '-1',
  },
]

function changeOf(resource: ConfigResource, path: Path, current: Configs, declared?: Configs) {
  const changes = configDifference(resource.kind, current, declared ?? {})
  const details = Object.entries(changes).map(([key, to]) => transition(key, current[key], to))
  const isCluster = resource.kind === 'broker' && resource.name === ''
  const change: ConfigChange = {
    action: declared === undefined ? 'delete' : 'update',
    kind: `${isCluster ? 'cluster' : resource.kind} configs`,
    name: resource.name,
    path,
    details,
    request: { type: 'alterConfigs', resource, changes },
  }
  return details.length === 0 ? [] : [change]
}

function planSection(kind: 'broker' | 'group', { declared, observed, prune }: Planning) {
  const section = `${kind}Configs` as const
  const pruned = prune ? unlisted(declared[section], observed[section]) : []
  return [...entriesOf(declared[section]), ...pruned].flatMap(([name]) => {
    const current = observed[section]?.get(name) ?? {}
    return changeOf({ kind, name }, [section, name], current, declared[section]?.get(name))
  })
}

export function planGroupConfigs(planning: Planning): Change[] {
  return planSection('group', planning)
}

/**
 * Brokers enforce retention between any two requests, so the order matters: an override that
 * protects a topic precedes a shorter default, and a longer default precedes the removal of an
 * override. Each step is checked, so a loss is reported even if only a passing state causes it.
 */
export function planTopicDefaultsAndOverrides(planning: Planning): Change[] {
  const { declared, observed, problems } = planning
  for (const [id] of unlisted(observed.brokerConfigs, declared.brokerConfigs))
    problems.push({ path: ['brokerConfigs', id], message: `Broker ${id} is not running` })
  const { clusterConfigs } = declared
  const cluster = { kind: 'broker', name: '' } as const
  let defaults = [
    ...(clusterConfigs
      ? changeOf(cluster, ['clusterConfigs'], observed.clusterConfigs ?? {}, clusterConfigs)
      : []),
    ...planSection('broker', planning).filter(({ name }) => observed.brokerConfigs?.has(name)),
  ]
  let overrides = entriesOf(declared.topics).flatMap(([name, { configs }]) => {
    const current = observed.topics?.get(name)?.configs
    const path = ['topics', name, 'configs']
    return current === undefined ? [] : changeOf({ kind: 'topic', name }, path, current, configs)
  })
  const timeline = new Timeline(observed)
  const isSafe = (change: ConfigChange) => timeline.lossesOf(change).length === 0
  while (defaults.length > 0) {
    const safe = new Set(overrides.filter(isSafe))
    for (const change of safe) timeline.add(change)
    overrides = overrides.filter((change) => !safe.has(change))
    const next = defaults.find(isSafe) ?? (defaults[0] as ConfigChange)
    timeline.add(next)
    defaults = defaults.filter((change) => change !== next)
  }
  for (const change of overrides) timeline.add(change)
  return timeline.changes
}

/** Simulates the changes in order, to find the losses of each. */
class Timeline {
  readonly changes: Change[] = []
  readonly #observed: Observation
  readonly #changed = new Map<string, Configs>()

  constructor(observed: Observation) {
    this.#observed = observed
  }

  readonly #initial: Layers = (kind, name) => {
    const { topics, clusterConfigs, brokerConfigs } = this.#observed
    if (kind === 'topic') return topics?.get(name)?.configs ?? {}
    return (name === '' ? clusterConfigs : brokerConfigs?.get(name)) ?? {}
  }

  readonly #current: Layers = (kind, name) =>
    this.#changed.get(`${kind} ${name}`) ?? this.#initial(kind, name)

  add(change: ConfigChange): void {
    this.changes.push({ ...change, losses: this.lossesOf(change) })
    const { resource, changes } = change.request
    const { kind, name } = resource
    this.#changed.set(`${kind} ${name}`, withChanges(this.#current(kind, name), changes))
  }

  /** What the next change would lose, compared with the state before the plan. */
  lossesOf({ request: { resource, changes } }: ConfigChange): Loss[] {
    const isTopic = resource.kind === 'topic'
    if (!(isTopic ? retentionKeys : synonyms).some((name) => name in changes)) return []
    const configs = withChanges(this.#current(resource.kind, resource.name), changes)
    const next: Layers = (kind, name) =>
      kind === resource.kind && name === resource.name ? configs : this.#current(kind, name)
    const { topics = new Map(), hiddenTopics, staticDefaults } = this.#observed
    const brokers = staticDefaults.size === 0 ? [undefined] : [...staticDefaults.keys()]
    const lossesIn = (topic: string, assumed?: Configs) => {
      const losses = brokers.flatMap((broker) => {
        const of = (layers: Layers) => this.#retention(layers, topic, broker, assumed)
        if (lossesBetween(topic, of(this.#current), of(next)).length === 0) return []
        return lossesBetween(topic, of(this.#initial), of(next))
      })
      return [...new Map(losses.map((loss) => [loss.reason, loss])).values()]
    }
    if (isTopic) return lossesIn(resource.name)
    const reason = 'the new defaults may keep less, and you may not read its configs'
    const hidden = hiddenTopics
      .filter((topic) => possibleOverrides.some((assumed) => lossesIn(topic, assumed).length > 0))
      .map((topic) => ({ topic, reason }))
    return [...[...topics.keys()].flatMap((topic) => lossesIn(topic)), ...hidden]
  }

  #retention(
    layers: Layers,
    topic: string,
    broker: string | undefined,
    overrides = layers('topic', topic),
  ): Retention {
    const { inherited, staticDefaults } = this.#observed
    return retentionKeys.map((name, index) => {
      const synonym = synonyms[index] as string
      const own = overrides[name]
      if (own !== undefined || synonym === '') return own ?? topicConfigKey(name)?.default
      if (broker === undefined) return inherited.get(topic)?.[name]
      const dynamic = layers('broker', broker)[synonym] ?? layers('broker', '')[synonym]
      return dynamic ?? staticDefaults.get(broker)?.[name]
    })
  }
}
