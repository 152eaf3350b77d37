import type { SeededRandom } from './seeded-random.ts'
import type { SimulatedFile } from './simulated-file.ts'

export type SimulatedNode = SimulatedFile | SimulatedDirectory

type Entries = Map<string, SimulatedNode>

/** Lists names as they were written, and finds them in any case and Unicode form, as APFS does. */
class FoldingEntries extends Map<string, SimulatedNode> {
  override has(name: string): boolean {
    return super.has(storedName(this, name))
  }

  override get(name: string): SimulatedNode | undefined {
    return super.get(storedName(this, name))
  }

  override set(name: string, node: SimulatedNode): this {
    if (this.get(name) === node) return this
    this.delete(name)
    return super.set(name, node)
  }

  override delete(name: string): boolean {
    return super.delete(storedName(this, name))
  }
}

function storedName(entries: Entries, name: string): string {
  const fold = (text: string) => text.normalize().toLowerCase()
  const folded = fold(name)
  return entries.keys().find((stored) => fold(stored) === folded) ?? name
}

/** The cached and durable entries of a directory. Changes since the last sync may be lost. */
export class SimulatedDirectory {
  readonly kind = 'directory'
  readonly foldsCase: boolean
  names: Entries
  #durable: Entries
  #changes: ((names: Entries) => void)[] = []

  /** A subdirectory is created with its parent as the argument. */
  constructor({ foldsCase }: { readonly foldsCase: boolean }) {
    this.foldsCase = foldsCase
    this.names = this.#newEntries()
    this.#durable = this.#newEntries()
  }

  change(apply: (names: Entries) => void): void {
    apply(this.names)
    this.#changes.push(apply)
  }

  sync(): void {
    this.#durable = this.#newEntries(this.names)
    this.#changes = []
  }

  /** A random subset of the unsynced changes survives. */
  losePower(random: SeededRandom): void {
    const persistChance = random.pick([0, 0.5, 0.5, 1])
    for (const apply of this.#changes) if (random.chance(persistChance)) apply(this.#durable)
    this.#changes = []
    this.names = this.#newEntries(this.#durable)
    for (const node of this.names.values()) node.losePower(random)
  }

  #newEntries(initial?: Entries): Entries {
    return this.foldsCase ? new FoldingEntries(initial) : new Map(initial)
  }
}
