import {
  type AccessRequest,
  type Acl,
  type AclResourceType,
  aclPrincipalsOf,
  decidingAcl,
  isSuperUser,
} from '@naru/model'
import { PatternIndex } from './pattern-index.ts'

export interface AuthorizerSettings {
  /** `super.users` */
  readonly superUsers: readonly string[]
  /** `allow.everyone.if.no.acl.found` */
  readonly allowsByDefault: boolean
}

/** Allows only super users until the ACLs are loaded. */
export class AclAuthorizer {
  readonly #superUsers: ReadonlySet<string>
  readonly #allowsByDefault: boolean
  readonly #indexes = new Map<AclResourceType, PatternIndex>()
  #isLoaded = false

  constructor({ superUsers, allowsByDefault }: AuthorizerSettings) {
    this.#superUsers = new Set(superUsers)
    this.#allowsByDefault = allowsByDefault
  }

  /** Replaces all ACLs. */
  load(acls: Iterable<Acl>): void {
    this.#indexes.clear()
    for (const acl of acls) this.add(acl)
    this.#isLoaded = true
  }

  add(acl: Acl): void {
    this.#indexOf(acl.resourceType).add(acl)
  }

  remove(acl: Acl): void {
    this.#indexOf(acl.resourceType).remove(acl)
  }

  authorize(request: AccessRequest): boolean {
    if (isSuperUser(this.#superUsers, request)) return true
    if (!this.#isLoaded) return false
    const patterns = this.#indexOf(request.resourceType).covering(request.resourceName)
    if (patterns.length === 0) return this.#allowsByDefault
    const candidates: Acl[] = []
    for (const principal of aclPrincipalsOf(request)) {
      for (const acls of patterns) for (const acl of acls.get(principal) ?? []) candidates.push(acl)
    }
    return decidingAcl(candidates, request)?.permission === 'ALLOW'
  }

  /** Whether the operation is allowed on at least one resource of the type, existing or not. */
  authorizeAny(request: Omit<AccessRequest, 'resourceName'>): boolean {
    const isAllowed = (resourceName: string) => this.authorize({ ...request, resourceName })
    // Only the wildcard covers the empty name.
    if (isAllowed('')) return true
    const index = this.#indexOf(request.resourceType)
    // A pattern may have an ACL for each of thousands of hosts, and a decision visits all of them.
    const denied = new Set<string>()
    for (const name of index.sampleNames(aclPrincipalsOf(request), request.operation)) {
      if (!denied.has(name) && isAllowed(name)) return true
      denied.add(name)
    }
    return false
  }

  #indexOf(resourceType: AclResourceType): PatternIndex {
    let index = this.#indexes.get(resourceType)
    if (index === undefined) {
      index = new PatternIndex()
      this.#indexes.set(resourceType, index)
    }
    return index
  }
}
