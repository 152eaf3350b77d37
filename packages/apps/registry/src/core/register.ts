import { Candidate, checkSize, type SchemaRequest } from './candidate.ts'
import { contextOf, defaultContext } from './contexts.ts'
import { declaredVersion, withVersion } from './contract.ts'
import { errors } from './errors.ts'
import { guidOf } from './guid.ts'
import { findRegistered, inheritedContract } from './lookup.ts'
import {
  type Change,
  type Decision,
  fingerprintOf,
  maxInt32,
  type SchemaContent,
  type SchemaVersion,
} from './model.ts'
import { latestVersion, nextVersion } from './queries.ts'
import { referencedDigest, rejectAliases } from './references.ts'
import type { Analyze } from './schema-tasks.ts'
import { checkCapacity, checkWritable, effectiveMode } from './settings.ts'
import type { RegistryState } from './state.ts'

type Assignment = SchemaContent & { readonly id: number; readonly version: number }

/** Idempotent. Equal schemas with equal contracts share an id within a context. */
export function register(
  state: RegistryState,
  analyze: Analyze,
  request: SchemaRequest,
): Decision<SchemaVersion> {
  const { subject } = request
  const candidate = new Candidate(state, analyze, request)
  const existing = findRegistered(state, candidate, request)
  if (existing !== undefined) return { changes: [], result: existing }
  checkWritable(state, subject)
  checkCapacity(state)
  const assign = effectiveMode(state, subject) === 'IMPORT' ? importedVersion : newVersion
  const value = { subject, ...assign(state, request, candidate), deleted: false }
  const { id, version } = value
  if (Math.max(id, version) > maxInt32) {
    throw errors.notPermitted(`Id ${id} and version ${version} must be at most ${maxInt32}`)
  }
  checkGuid(state, value)
  const context = contextOf(subject)
  const changes: Change[] = [{ type: 'SCHEMA', subject, version, value }]
  if (context !== defaultContext && !state.declaredContexts.has(context)) {
    changes.unshift({ type: 'CONTEXT', context, value: true })
  }
  // The first id after a restore skips those that may have been lost (see `nextId`), and HISTORY
  // records that this is done. It goes last: a backup with only HISTORY would never skip them.
  if (id === state.nextId(subject) && state.idsOf(subject).history !== state.history) {
    changes.push({ type: 'HISTORY', context, value: state.history })
  }
  return { changes, result: value }
}

/**
 * Validates a schema, and describes why it cannot follow `priorVersions` or its subject's versions.
 */
export function checkSchema(
  state: RegistryState,
  analyze: Analyze,
  request: SchemaRequest,
  priorVersions?: SchemaVersion[],
): string[] {
  const candidate = new Candidate(state, analyze, request)
  candidate.validate()
  return candidate.incompatibilities(inheritedContract(state, request), priorVersions)
}

function newVersion(
  state: RegistryState,
  request: SchemaRequest,
  candidate: Candidate,
): Assignment {
  const { subject } = request
  const version = nextVersion(state, subject)
  if (request.id !== undefined) {
    throw errors.notPermitted(`Subject ${subject} is not in import mode, so id must be omitted`)
  }
  if (![undefined, latestVersion, version].includes(request.version)) {
    throw errors.invalidSchema(
      `The next version of ${subject} is ${version}, got ${request.version}`,
    )
  }
  candidate.validate()
  const inherited = inheritedContract(state, request)
  const isNumbered = request.version !== undefined || declaredVersion(inherited) !== undefined
  const contract = isNumbered ? withVersion(inherited, version) : inherited
  const content = checkSize({ ...candidate.content, ...contract })
  const problems = candidate.incompatibilities(contract)
  if (problems.length > 0) {
    throw errors.incompatible(
      `Schema being registered is incompatible with an earlier schema for subject "${subject}", details: [${problems.join(' ')}]`,
    )
  }
  return { ...content, id: state.idsOf(subject).find(content) ?? state.nextId(subject), version }
}

function importedVersion(
  state: RegistryState,
  request: SchemaRequest,
  candidate: Candidate,
): Assignment {
  const { subject, id, metadata, ruleSet, version: requested = latestVersion } = request
  const version = requested === latestVersion ? nextVersion(state, subject) : requested
  if (id === undefined) {
    throw errors.notPermitted(`Subject ${subject} is in import mode, so id is required`)
  }
  const content = checkSize({ ...candidate.content, metadata, ruleSet })
  rejectAliases(state, content.references, subject)
  if (!state.idsOf(subject).admits(id, content)) {
    throw errors.notPermitted(`Id ${id} was assigned to a different schema, and is never reused`)
  }
  const current = state.version({ subject, version })
  if (current !== undefined && current.id !== id) {
    throw errors.notPermitted(`Version ${version} of ${subject} has id ${current.id}, got ${id}`)
  }
  return { ...content, id, version }
}

/**
 * Rejects a schema whose GUID, an MD5 of its content (guid.ts), already stands for another.
 * Collisions are easy to construct, and would have records decoded with the wrong schema. A GUID
 * covers only the names of references, which may stand for other texts in another context.
 */
function checkGuid(state: RegistryState, entry: SchemaVersion): void {
  const guid = guidOf(entry)
  const holders = state.withGuid(guid).filter(({ md5 }) => md5 === undefined)
  const neighbor = holders.find(({ subject }) => contextOf(subject) === contextOf(entry.subject))
  const holder = neighbor ?? holders[0]
  if (holder === undefined) return
  const collision = (meaning: string) =>
    errors.notPermitted(
      `GUID ${guid} stands for ${meaning}; add a metadata property to get another`,
    )
  if (fingerprintOf(holder) !== fingerprintOf(entry)) throw collision('a different schema')
  if (neighbor === undefined && referencedDigest(state, holder) !== referencedDigest(state, entry))
    throw collision('this text in another context, where its references differ')
}
