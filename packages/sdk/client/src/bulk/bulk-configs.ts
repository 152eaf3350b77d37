/** Describes and alters the configs of many topics or groups. */
import { resourceTypes } from '@naru/model'
import { apis } from '@naru/protocol'
import { alterationsOf, type ConfigView, sources } from '../admin/config-admin.ts'
import { checkErrorCode } from '../errors.ts'
import { type Dispatcher, type Result, resultsOf } from './dispatcher.ts'

export interface ConfigChange {
  /** The topic or group. */
  readonly name: string
  /** An undefined value removes the override. */
  readonly changes: Readonly<Record<string, string | undefined>>
}

/** Each resource has dozens of configs. */
const maxResourcesPerRequest = 500

const nameOf = ({ resourceName }: { readonly resourceName: string }) => resourceName

export function describeConfigs<Entry>(
  dispatcher: Dispatcher,
  kind: 'topic' | 'group',
  names: readonly string[],
  entryOf: (name: string, value: string | null, source: ConfigView['source']) => Entry,
): Promise<Result<Entry[]>[]> {
  const resourceType = resourceTypes[kind]
  const describe = async (slice: readonly string[]) => {
    const { results } = await dispatcher.cluster.sendToAnyBroker(apis.describeConfigs, {
      resources: slice.map((name) => ({
        resourceType,
        resourceName: name,
        configurationKeys: null,
      })),
      includeSynonyms: false,
      includeDocumentation: false,
    })
    return resultsOf(slice, results, nameOf, ({ errorCode, errorMessage, configs }, name) => {
      checkErrorCode(errorCode, `describe ${kind} ${name}`, { message: errorMessage })
      return configs.map((entry) => entryOf(entry.name, entry.value, sources[entry.configSource]))
    })
  }
  return dispatcher.retry<string, Entry[]>(names, (pending) =>
    dispatcher.inSlices<string, Entry[]>(pending, describe, maxResourcesPerRequest),
  )
}

export function alterConfigs(
  dispatcher: Dispatcher,
  kind: 'topic' | 'group',
  all: readonly ConfigChange[],
): Promise<Result<void>[]> {
  const alter = async (slice: readonly ConfigChange[]) => {
    const resources = slice.map(({ name, changes }) => ({
      resourceType: resourceTypes[kind],
      resourceName: name,
      configs: alterationsOf(changes),
    }))
    const { responses } = await dispatcher.cluster.sendToAnyBroker(apis.incrementalAlterConfigs, {
      resources,
      validateOnly: false,
    })
    return resultsOf(resources.map(nameOf), responses, nameOf, (entry, name) =>
      checkErrorCode(entry.errorCode, `configure ${kind} ${name}`, { message: entry.errorMessage }),
    )
  }
  return dispatcher.inSlices(all, alter, maxResourcesPerRequest)
}
