/** Finds the schema of an id or GUID, if the caller may read one of its subjects. */
import type { HttpRequest } from '@naru/service-kit'
import type { RawRequest } from '../cluster/forward.ts'
import type { Registry } from '../cluster/registry.ts'
import { contextOf, defaultContext, splitSubject } from '../core/contexts.ts'
import { errors } from '../core/errors.ts'
import type { SchemaVersion } from '../core/model.ts'
import { requireId, resolveAlias, subjectWithId } from '../core/queries.ts'
import type { RegistryState } from '../core/state.ts'
import { readableUses } from './authorization.ts'

type Request<Params> = RawRequest &
  Pick<HttpRequest, 'caller'> & { readonly params: Params; readonly query: unknown }

interface Found {
  readonly entry: SchemaVersion
  /** The `subject` parameter, qualified with the context in which the id was found. */
  readonly subject: string
  readonly uses: readonly SchemaVersion[]
}

export async function findById(
  registry: Registry,
  request: Request<{ readonly id: number }>,
): Promise<Found> {
  const { id } = request.params
  const find = (state: RegistryState) => {
    const named = resolveAlias(state, subjectOf(request))
    const { context, name } = splitSubject(named)
    const isOpen = context === undefined && name !== ''
    const match = isOpen ? subjectWithId(state, id, named) : named
    const subject = match ?? named
    const entry = requireId(state, id, subject)
    // Each context has its own ids. If this instance lags, the subject may have just got this id in
    // another context, and the default context's schema would be the wrong one.
    const isDoubtful = match === undefined && state.contextsWithIds().length > 0
    return { entry, subject, uses: state.idsOf(subject).uses(id), isDoubtful }
  }
  const known = await registry.read(request, find)
  const { entry, subject, uses } = known.isDoubtful
    ? await registry.readLatest(request, find)
    : known
  return { entry, subject, uses: await readableUses(request.caller, id, uses) }
}

/**
 * The readable versions that have the GUID, of which there is at least one. Versions in the
 * request's context come first, and then those in the default context.
 */
export async function findByGuid(
  registry: Registry,
  request: Request<{ readonly guid: string }>,
): Promise<SchemaVersion[]> {
  const guid = request.params.guid.toLowerCase()
  const all = await registry.read(request, (state) => {
    const uses = state.withGuid(guid)
    if (uses.length === 0) throw errors.schemaNotFound(guid.slice(0, 100))
    return uses
  })
  const preferred = [defaultContext, contextOf(subjectOf(request))]
  const rankOf = ({ subject }: SchemaVersion) => preferred.lastIndexOf(contextOf(subject))
  const uses = await readableUses(request.caller, guid, all)
  return uses.toSorted((a, b) => rankOf(b) - rankOf(a) || a.id - b.id)
}

function subjectOf({ query }: Request<unknown>): string {
  const { subject } = query as { subject?: unknown }
  return typeof subject === 'string' ? subject : ''
}
