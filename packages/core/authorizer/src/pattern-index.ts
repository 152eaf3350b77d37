import { type Acl, type AclOperation, aclWildcard, allowsOperation } from '@naru/model'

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
  /** The ACLs that allow an operation, by operation and principal. */
  readonly #allowances = new Map<AclOperation, Map<string, Set<Acl>>>()

  /** The ACL must be absent. */
  add(acl: Acl): void {
    const patterns = this.#patterns[acl.patternType]
    const byPrincipal = patterns.get(acl.resourceName) ?? new Map<string, Acl[]>()
    const acls = byPrincipal.get(acl.principal) ?? []
    acls.push(acl)
    patterns.set(acl.resourceName, byPrincipal.set(acl.principal, acls))
    this.#countPrefix(acl, 1)
    if (acl.permission === 'ALLOW') this.#addAllowance(acl)
  }

  remove(acl: Acl): void {
    const patterns = this.#patterns[acl.patternType]
    const byPrincipal = patterns.get(acl.resourceName)
    const acls = byPrincipal?.get(acl.principal) ?? []
    const index = acls.findIndex(
      ({ host, operation, permission }) =>
        host === acl.host && operation === acl.operation && permission === acl.permission,
    )
    if (index < 0) return
    this.#removeAllowance(acls.splice(index, 1)[0] as Acl)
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

  /**
   * For each ACL that allows the operation to one of the principals, a name that it covers. ACLs
   * of the same pattern repeat the name.
   */
  *sampleNames(principals: readonly string[], operation: AclOperation): Generator<string> {
    for (const [allowed, byPrincipal] of this.#allowances) {
      if (!allowsOperation(allowed, operation)) continue
      for (const principal of principals) {
        for (const { patternType, resourceName } of byPrincipal.get(principal) ?? []) {
          // The suffix keeps a literal ACL on the prefix itself from deciding for all its names.
          yield patternType === 'PREFIXED' ? `${resourceName}\0` : resourceName
        }
      }
    }
  }

  #addAllowance(acl: Acl): void {
    const byPrincipal = this.#allowances.get(acl.operation) ?? new Map<string, Set<Acl>>()
    const acls = byPrincipal.get(acl.principal) ?? new Set()
    this.#allowances.set(acl.operation, byPrincipal.set(acl.principal, acls.add(acl)))
  }

  #removeAllowance(acl: Acl): void {
    const byPrincipal = this.#allowances.get(acl.operation)
    const acls = byPrincipal?.get(acl.principal)
    acls?.delete(acl)
    if (acls?.size === 0) byPrincipal?.delete(acl.principal)
  }

  #countPrefix({ patternType, resourceName: { length } }: Acl, change: number): void {
    if (patternType !== 'PREFIXED') return
    const count = (this.#prefixLengths.get(length) ?? 0) + change
    if (count === 0) this.#prefixLengths.delete(length)
    else this.#prefixLengths.set(length, count)
  }
}
