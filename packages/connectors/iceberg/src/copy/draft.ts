/**
 * Keeps readers from seeing a half-filled table during a load. A load that would remove rows or
 * values is written to a draft, to which the table's branch is moved when the load is complete. A
 * writer plans as if the draft were the table, and `redirect` translates its commits. See
 * docs/internals/decisions/0020-load-before-deleting.md.
 */
import { ConnectError } from '@naru/connect-api'
import {
  headOf,
  type Requirement,
  refOf,
  type TableChange,
  type TableMetadata,
  type Update,
} from '../spec/metadata.ts'
import { type Draft, readState } from './state.ts'

const draftBranch = (branch: string) => `naru_load_${branch}`

/** The table as its writers see it. */
export function withDraft(table: TableMetadata, branch: string): TableMetadata {
  const { draft } = readState(table.properties, branch)
  if (draft === undefined) return table
  const ref = refOf(table, draftBranch(branch))
  if (ref === undefined) {
    throw new ConnectError(`The branch ${draftBranch(branch)} was removed during a reload`, {
      hint: 'Create it again at its last snapshot, or copy the source into a new table.',
    })
  }
  // The branch keeps its retention settings.
  const head = { ...(refOf(table, branch) ?? ref), 'snapshot-id': ref['snapshot-id'] }
  const schemaId = draft.schema?.id ?? table['current-schema-id']
  return { ...table, 'current-schema-id': schemaId, refs: { ...table.refs, [branch]: head } }
}

/**
 * Translates a change of `withDraft(table)` into one of `table`. Every commit asserts the draft's
 * ref, even its absence, because a task opens a draft without moving the table's branch.
 * @param next The draft after the change. Without one, the present draft is published.
 */
export function redirect(
  table: TableMetadata,
  branch: string,
  next: Draft | undefined,
  change: TableChange,
): TableChange {
  const name = draftBranch(branch)
  const assertRef = (ref: string): Requirement => {
    const id = refOf(table, ref)?.['snapshot-id'] ?? null
    return { type: 'assert-ref-snapshot-id', ref, 'snapshot-id': id }
  }
  const requirements = change.requirements.flatMap((each) => {
    if (each.type === 'assert-ref-snapshot-id') return [assertRef(branch), assertRef(name)]
    if (each.type !== 'assert-current-schema-id') return each
    return { ...each, 'current-schema-id': table['current-schema-id'] }
  })
  if (next !== undefined) {
    const updates = change.updates.flatMap((each): Update[] => {
      if (each.action === 'set-current-schema') return []
      return [each.action === 'set-snapshot-ref' ? { ...each, 'ref-name': name } : each]
    })
    return { requirements, updates }
  }
  const { draft } = readState(table.properties, branch)
  const updates = [...change.updates]
  if (draft?.schema) updates.unshift({ action: 'set-current-schema', 'schema-id': draft.schema.id })
  if (draft) updates.push({ action: 'remove-snapshot-ref', 'ref-name': name })
  return { requirements, updates }
}

/** Whether another writer has done more than compact the table since the draft was opened. */
export function hasDiverged(table: TableMetadata, branch: string, draft: Draft): boolean {
  if (draft.schema && draft.schema.baseId !== table['current-schema-id']) return true
  const byId = new Map(table.snapshots.map((each) => [each['snapshot-id'], each]))
  let snapshot = headOf(table, branch)
  while (snapshot && (snapshot['sequence-number'] ?? 0) > draft.baseSequence) {
    if (snapshot.summary?.['operation'] !== 'replace') return true
    byId.delete(snapshot['snapshot-id'])
    snapshot = byId.get(snapshot['parent-snapshot-id'] ?? -1)
  }
  return false
}
