import type { Acl, AclResourceType } from '@naru/model'
import { PatternIndex } from './pattern-index.ts'

/** A set of ACLs. It can be built in steps while an authorizer still uses the previous one. */
export class AclIndex {
  readonly #byType = new Map<AclResourceType, PatternIndex>()

  constructor(acls: Iterable<Acl> = []) {
    for (const acl of acls) this.add(acl)
  }

  /** The ACL must be absent. */
  add(acl: Acl): void {
    this.ofType(acl.resourceType).add(acl)
  }

  remove(acl: Acl): void {
    this.ofType(acl.resourceType).remove(acl)
  }

  ofType(resourceType: AclResourceType): PatternIndex {
    let index = this.#byType.get(resourceType)
    if (index === undefined) {
      index = new PatternIndex()
      this.#byType.set(resourceType, index)
    }
    return index
  }
}
