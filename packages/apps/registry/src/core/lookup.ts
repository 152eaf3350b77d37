/**
 * Finds the version of a subject that matches a submitted schema and its contract. Registration
 * completes a contract from the config and the previous version (contract.ts), so the stored one
 * may differ from what the client sends.
 */
import type { Candidate, SchemaRequest } from './candidate.ts'
import {
  type Contract,
  contractKey,
  declaredVersion,
  hasContractConfig,
  inheritContract,
  withoutVersion,
} from './contract.ts'
import type { SchemaVersion } from './model.ts'
import { findVersion, latestVersion, nextVersion, type Visibility } from './queries.ts'
import { effectiveConfig, effectiveMode } from './settings.ts'
import type { RegistryState } from './state.ts'

/** The contract that a new version would get. */
export function inheritedContract(state: RegistryState, request: SchemaRequest): Contract {
  const { subject } = request
  const previous = findVersion(state, { subject, version: latestVersion })
  return inheritContract(effectiveConfig(state, subject), request, previous)
}

/** Tries the contract as it was submitted, and then as registration would complete it. */
export function lookUp(
  state: RegistryState,
  candidate: Candidate,
  request: SchemaRequest,
  visibility: Visibility,
): SchemaVersion | undefined {
  const find = (contract: Contract) => candidate.find(matching(contract, request), visibility)
  return find(request) ?? find(inheritedContract(state, request))
}

/** Returns the version that makes a registration unnecessary, if there is one. */
export function findRegistered(
  state: RegistryState,
  candidate: Candidate,
  request: SchemaRequest,
): SchemaVersion | undefined {
  const { subject, id } = request
  const latest = findVersion(state, { subject, version: latestVersion })
  const find = (contract: Contract, declared: Contract, only = request.version) => {
    const version = only === latestVersion ? latest?.version : only
    const matches = matching(contract, declared)
    return candidate.find(
      (entry) =>
        entry.id === (id ?? entry.id) &&
        entry.version === (version ?? entry.version) &&
        matches(entry),
    )
  }
  if (effectiveMode(state, subject) === 'IMPORT') return find(request, request)
  // If the config adds metadata or rules, only the completed contract may match. A producer could
  // otherwise get the id of an old version, and evade the rules.
  const isComplete =
    request.schema !== undefined && !hasContractConfig(effectiveConfig(state, subject))
  const inherited = inheritedContract(state, request)
  const found = (isComplete ? find(request, request) : undefined) ?? find(inherited, request)
  const declared = declaredVersion(request)
  if (found || declared === undefined || declared === `${nextVersion(state, subject)}`) return found
  // Registration corrects a wrong `confluent:version`. Ignore that property here, or each retry of
  // such a request would add a version.
  return find(inherited, {}, request.version ?? latestVersion)
}

/** `confluent:version` counts only if the `request` itself has it. */
function matching(contract: Contract, request: Contract): (entry: SchemaVersion) => boolean {
  const key = contractKey(withoutVersion(contract))
  const declared = declaredVersion(request)
  return (entry) =>
    (declared === undefined || declared === (declaredVersion(entry) ?? `${entry.version}`)) &&
    contractKey(withoutVersion(entry)) === key
}
