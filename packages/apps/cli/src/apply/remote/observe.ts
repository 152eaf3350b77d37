/** Reads as much of a cluster as a declaration needs. */
import { mapConcurrently } from '@naru/async'
import type { Secrets } from '../file/secrets.ts'
import { type Declaration, entriesOf, type Observation } from '../state.ts'
import type { Findings } from './findings.ts'
import {
  matchesPassword,
  readAcls,
  readBrokers,
  readGroups,
  readQuotas,
  readTopics,
  readUsers,
} from './read-cluster.ts'
import {
  exposedKeys,
  readConnectors,
  readRegistry,
  redactorOf,
  validateConnector,
} from './read-services.ts'
import { concurrency, type Session } from './session.ts'

export interface Reading {
  readonly session: Session
  readonly secrets: Secrets
  readonly findings: Findings
}

/** With `readsAll`, a declared section also has the resources that it omits. */
export async function observe(
  reading: Reading,
  declared: Declaration,
  readsAll: boolean,
): Promise<Observation> {
  const { session, findings } = reading
  const { client } = session
  const hasDefaults = (declared.clusterConfigs ?? declared.brokerConfigs) !== undefined
  const { fencedBrokers, ...brokers } = await readBrokers(session, { isRequired: hasDefaults })
  if (hasDefaults && fencedBrokers.length > 0)
    findings.warnings.push(`the configs of these stopped brokers are unknown: ${fencedBrokers}`)
  const names = new Set(declared.topics?.keys())
  const readsTopics =
    hasDefaults || (readsAll && (declared.topics ?? declared.schemas) !== undefined)
  const topics = await readTopics(client, names, readsTopics, findings.warnings)
  const groupConfigs =
    declared.groupConfigs && (await readGroups(client, declared.groupConfigs.keys(), readsAll))
  const users = declared.users && (await readUsers(client))
  const acls = declared.acls && (await readAcls(client))
  if (acls === undefined && declared.acls?.size) {
    const message = 'The cluster has no authorizer: set authorizer.class.name'
    findings.problems.push({ path: ['acls'], message })
  }
  const quotas = declared.quotas && (await readQuotas(client))
  const { problems = [], ...registry } =
    (declared.registry ?? declared.schemas) === undefined
      ? { registrations: [] }
      : await session.withRegistry('read the schemas', (it) =>
          readRegistry(it, declared.schemas ?? new Map(), readsAll && 'schemas' in declared),
        )
  findings.problems.push(...problems)
  const connectors = declared.connectors && (await readConnectors(session))
  const observed = {
    ...brokers,
    ...topics,
    ...registry,
    ...(groupConfigs && { groupConfigs }),
    ...(users && { users }),
    ...(acls && { acls }),
    ...(quotas && { quotas }),
    ...(connectors && { connectors }),
  }
  return {
    ...observed,
    passwordMatches: await comparePasswords(reading, declared, observed),
    changedKeys: await compareConnectors(reading, declared),
  }
}

async function comparePasswords(reading: Reading, declared: Declaration, observed: Declaration) {
  const results = new Map<string, boolean>()
  await mapConcurrently(entriesOf(declared.users), concurrency, async ([username, user]) => {
    const mechanisms = observed.users?.get(username)?.mechanisms
    if (mechanisms === undefined || user.password === undefined) return
    const password = reading.secrets.reveal(user.password)
    const matches = await matchesPassword(reading.session, { username, password }, mechanisms)
    if (matches !== undefined) results.set(username, matches)
  })
  return results
}

async function compareConnectors({ session, secrets, findings }: Reading, declared: Declaration) {
  const changedKeys = new Map<string, readonly string[]>()
  for (const [name, { config }] of entriesOf(declared.connectors)) {
    const path = ['connectors', name, 'config']
    const redact = redactorOf(config, secrets)
    try {
      const infos = await validateConnector(session, name, secrets.revealAll(config))
      for (const { name: key, errors } of infos.configs.flatMap(({ value }) => value ?? [])) {
        for (const error of errors)
          findings.problems.push({ path: [...path, key], message: redact(error) })
      }
      for (const { message } of infos.warnings ?? [])
        findings.warnings.push(`connector ${name}: ${redact(message)}`)
      for (const key of exposedKeys(config, secrets, infos)) {
        findings.warnings.push(
          `connector ${name}: the worker and \`naru export\` show the secret in ${key}; to hide it, use \${env:…} or \${file:…}`,
        )
      }
      if (infos.changed_keys !== undefined) changedKeys.set(name, infos.changed_keys)
    } catch (error) {
      findings.add([...path, 'connector.class'], error, redact)
    }
  }
  return changedKeys
}
