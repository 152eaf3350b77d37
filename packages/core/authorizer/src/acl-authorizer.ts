import {
  type AccessRequest,
  type Acl,
  aclPrincipalsOf,
  decidingAcl,
  isSuperUser,
} from '@naru/model'
import { AclIndex } from './acl-index.ts'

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
  #index = new AclIndex()
  #isLoaded = false

  constructor({ superUsers, allowsByDefault }: AuthorizerSettings) {
    this.#superUsers = new Set(superUsers)
    this.#allowsByDefault = allowsByDefault
  }

  /** Replaces all ACLs with those of `index`, which the authorizer takes over. */
  load(index: AclIndex): void {
    this.#index = index
    this.#isLoaded = true
  }

  add(acl: Acl): void {
    this.#index.add(acl)
  }

  remove(acl: Acl): void {
    this.#index.remove(acl)
  }

  authorize(request: AccessRequest): boolean {
    if (isSuperUser(this.#superUsers, request)) return true
    if (!this.#isLoaded) return false
    const patterns = this.#index.ofType(request.resourceType).covering(request.resourceName)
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
    // The empty name stands for any resource that only the wildcard covers.
    if (isAllowed('')) return true
    const index = this.#index.ofType(request.resourceType)
    // Each name is checked once. A pattern with ACLs for thousands of hosts yields its name that
    // often, and every check visits all of those ACLs.
    const denied = new Set<string>()
    for (const name of index.sampleNames(aclPrincipalsOf(request), request.operation)) {
      if (!denied.has(name) && isAllowed(name)) return true
      denied.add(name)
    }
    return false
  }
}
