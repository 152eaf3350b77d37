import { Candidate, type SchemaRequest } from './candidate.ts'
import { errors } from './errors.ts'
import { type Decision, fingerprintOf, maxInt32, type SchemaVersion } from './model.ts'
import type { Analyze } from './schema-tasks.ts'
import { checkCapacity, checkWritable, effectiveMode } from './settings.ts'
import type { RegistryState } from './state.ts'

/** Returns the version that makes a registration unnecessary, if there is one. */
export function findRegistered(
  candidate: Candidate,
  request: SchemaRequest,
): SchemaVersion | undefined {
  const entry = candidate.find()
  const { id = entry?.id, version = entry?.version } = request
  return entry?.id === id && entry?.version === version ? entry : undefined
}

/** Idempotent. Equal schemas share an id across subjects. */
export function register(
  state: RegistryState,
  analyze: Analyze,
  request: SchemaRequest,
): Decision<SchemaVersion> {
  const { subject } = request
  const candidate = new Candidate(state, analyze, request, { validate: true })
  const existing = findRegistered(candidate, request)
  if (existing !== undefined) return { changes: [], result: existing }
  checkWritable(state, subject)
  checkCapacity(state)
  const assign = effectiveMode(state, subject) === 'IMPORT' ? importedNumbers : nextNumbers
  const { id, version } = assign(state, request, candidate)
  if (Math.max(id, version) > maxInt32) {
    throw errors.notPermitted(`Id ${id} and version ${version} must be at most ${maxInt32}`)
  }
  const value = { subject, version, id, ...candidate.content, deleted: false }
  return { changes: [{ type: 'SCHEMA', subject, version, value }], result: value }
}

function nextNumbers(state: RegistryState, request: SchemaRequest, candidate: Candidate) {
  const { subject } = request
  const version = nextVersion(state, subject)
  if (request.id !== undefined) {
    throw errors.notPermitted(`Subject ${subject} is not in import mode, so id must be omitted`)
  }
  if ((request.version ?? version) !== version) {
    throw errors.invalidSchema(
      `The next version of ${subject} is ${version}, got ${request.version}`,
    )
  }
  const problems = candidate.incompatibilities()
  if (problems.length > 0) {
    throw errors.incompatible(
      `Schema being registered is incompatible with an earlier schema for subject "${subject}", details: [${problems.join(' ')}]`,
    )
  }
  const shared = state
    .withContent(candidate.content)
    .find(({ metadata, ruleSet }) => !metadata && !ruleSet)
  return { id: shared?.id ?? state.maxId + 1, version }
}

function importedNumbers(state: RegistryState, request: SchemaRequest, { content }: Candidate) {
  const { subject, id, version = nextVersion(state, subject) } = request
  if (id === undefined) {
    throw errors.notPermitted(`Subject ${subject} is in import mode, so id is required`)
  }
  const owner = state.ownerOf(id)
  if (owner !== undefined && owner !== fingerprintOf(content)) {
    throw errors.notPermitted(`Id ${id} was assigned to a different schema, and is never reused`)
  }
  const current = state.version({ subject, version })
  if (current !== undefined && current.id !== id) {
    throw errors.notPermitted(`Version ${version} of ${subject} has id ${current.id}, got ${id}`)
  }
  return { id, version }
}

function nextVersion(state: RegistryState, subject: string): number {
  return (state.versions(subject).at(-1)?.version ?? 0) + 1
}
