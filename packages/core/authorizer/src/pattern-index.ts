import { type Acl, aclKey, aclWildcard } from '@naru/model'

/** The ACLs of one pattern, by principal. */
export type PatternAcls = ReadonlyMap<string, readonly Acl[]>

/** The ACLs of one resource type. */
export class PatternIndex {
  readonly #patterns = {
    LITERAL: new Map<string, Map<string, Acl[]>>(),
    PREFIXED: new Map<string, Map<string, Acl[]>>(),
  }
  /** The number of prefixed ACLs by length of the prefix. A lookup tries only these lengths. */
  readonly #prefixLengths = new Map<number, number>()

  /** The ACL must be absent. */
  add(acl: Acl): void {
    const patterns = this.#patterns[acl.patternType]
    const byPrincipal = patterns.get(acl.resourceName) ?? new Map<string, Acl[]>()
    const acls = byPrincipal.get(acl.principal) ?? []
    acls.push(acl)
    patterns.set(acl.resourceName, byPrincipal.set(acl.principal, acls))
    this.#countPrefix(acl, 1)
  }

  remove(acl: Acl): void {
    const patterns = this.#patterns[acl.patternType]
    const byPrincipal = patterns.get(acl.resourceName)
    const acls = byPrincipal?.get(acl.principal) ?? []
    const key = aclKey(acl)
    const index = acls.findIndex((other) => other.host === acl.host && aclKey(other) === key)
    if (index < 0) return
    acls.splice(index, 1)
    if (acls.length === 0) byPrincipal?.delete(acl.principal)
    if (byPrincipal?.size === 0) patterns.delete(acl.resourceName)
    this.#countPrefix(acl, -1)
  }

  /** The patterns that cover a resource name. */
  covering(name: string): PatternAcls[] {
    const { LITERAL: literal, PREFIXED: prefixed } = this.#patterns
    const found = [literal.get(name), literal.get(aclWildcard)]
    for (const length of this.#prefixLengths.keys()) {
      if (length <= name.length) found.push(prefixed.get(name.slice(0, length)))
    }
    return found.filter((acls) => acls !== undefined)
  }

  /** For each pattern that has ACLs for one of the principals, a name that it covers. */
  *sampleNames(principals: readonly string[]): Iterable<string> {
    for (const [patternType, patterns] of Object.entries(this.#patterns)) {
      for (const [name, acls] of patterns) {
        if (!principals.some((principal) => acls.has(principal))) continue
        // The suffix avoids a literal pattern with the name of the prefix.
        yield patternType === 'PREFIXED' ? `${name}\0` : name
      }
    }
  }

  #countPrefix({ patternType, resourceName: { length } }: Acl, change: number): void {
    if (patternType !== 'PREFIXED') return
    const count = (this.#prefixLengths.get(length) ?? 0) + change
    if (count === 0) this.#prefixLengths.delete(length)
    else this.#prefixLengths.set(length, count)
  }
}
