/** A three-way merge of settings, which changes only what the mirror has written itself. */

/** An ACL has the value 1, and a config the checksum of its text. */
export type Settings = ReadonlyMap<string, number>

export interface Merge {
  /** Null deletes a setting. */
  readonly changes: ReadonlyMap<string, number | null>
  /** The keys to which the target has given another value. They stay as they are. */
  readonly conflicts: readonly string[]
}

/** `copied` holds the values that the mirror has last written to the target. */
export function mergeSettings(source: Settings, target: Settings, copied: Settings): Merge {
  const changes = new Map<string, number | null>()
  const conflicts: string[] = []
  for (const key of new Set([...source.keys(), ...copied.keys()])) {
    const [desired, current] = [source.get(key), target.get(key)]
    if (desired === current) continue
    if (current === undefined || current === copied.get(key)) changes.set(key, desired ?? null)
    else if (desired !== undefined) conflicts.push(key)
  }
  return { changes, conflicts }
}
