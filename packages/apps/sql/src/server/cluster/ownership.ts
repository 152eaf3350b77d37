/** Who owns the objects of the catalog, and how much room they take. */
import type { Command } from '../../catalog/catalog.ts'

const kinds = ['sources', 'views', 'types', 'queries'] as const

export type ObjectKind = (typeof kinds)[number]

interface Holding {
  /** Undefined if the command that created the object names no principal. */
  readonly owner: string | undefined
  readonly bytes: number
}

/** What a command does to one object. */
export interface ObjectChange {
  readonly kind: ObjectKind
  readonly name: string
  readonly before: Holding | undefined
  readonly after: Holding | undefined
}

/**
 * A fold over the commands. An object belongs to its creator, also after others have changed it.
 */
export class Ownership {
  totalBytes = 0
  readonly #holdings = new Map<string, Holding>()

  ownerOf(kind: ObjectKind, name: string): string | undefined {
    return this.#holdings.get(`${kind}/${name}`)?.owner
  }

  /** The owner of each object of a kind. */
  ownersOf(kind: ObjectKind): (string | undefined)[] {
    return [...this.#holdings].flatMap(([key, { owner }]) =>
      key.startsWith(`${kind}/`) ? [owner] : [],
    )
  }

  bytesOf(principal: string): number {
    return this.#holdings
      .values()
      .reduce((sum, { owner, bytes }) => (owner === principal ? sum + bytes : sum), 0)
  }

  changesOf(command: Command, principal: string | undefined): ObjectChange[] {
    return kinds.flatMap((kind) =>
      (command[kind] ?? []).map(([name, object]) => {
        const before = this.#holdings.get(`${kind}/${name}`)
        const owner = before === undefined ? principal : before.owner
        const after = object === null ? undefined : { owner, bytes: jsonBytes([name, object]) }
        return { kind, name, before, after }
      }),
    )
  }

  apply(command: Command, principal: string | undefined): void {
    for (const change of this.changesOf(command, principal)) {
      const { kind, name, after } = change
      this.totalBytes += growthOf(change)
      if (after === undefined) this.#holdings.delete(`${kind}/${name}`)
      else this.#holdings.set(`${kind}/${name}`, after)
    }
  }
}

export const growthOf = ({ before, after }: ObjectChange) =>
  (after?.bytes ?? 0) - (before?.bytes ?? 0)

/** The size of `JSON.stringify(value)`. A shared part, such as a custom type, is measured once. */
export function jsonBytes(value: unknown, known = new Map<object, number>()): number {
  if (typeof value !== 'object' || value === null)
    return Buffer.byteLength(JSON.stringify(value) ?? 'null')
  const measure = () => {
    const members = Array.isArray(value)
      ? value.map((item) => jsonBytes(item, known))
      : Object.entries(value).flatMap(([name, member]) =>
          member === undefined ? [] : jsonBytes(name) + 1 + jsonBytes(member, known),
        )
    return Math.max(
      2,
      members.reduce((sum, bytes) => sum + bytes + 1, 1),
    )
  }
  const bytes = known.get(value) ?? measure()
  known.set(value, bytes)
  return bytes
}
