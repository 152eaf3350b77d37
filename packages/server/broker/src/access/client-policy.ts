import { AclAuthorizer, AclIndex } from '@naru/authorizer'
import type { AuditLog, Clock } from '@naru/base'
import { isSnapshot, type MetadataImage, type MetadataRecord } from '@naru/metadata'
import { parseSuperUsers } from '@naru/model'
import { AccessControl, type Interceptor } from '@naru/pipeline'
import { ClientQuotas } from '@naru/quotas'
import type { BrokerConfig } from '../config/config.ts'
import { QuotaMeter } from './quota-meter.ts'

/** A few milliseconds of work. */
const aclsPerStep = 2_000

/** The ACLs and quotas that the broker enforces, kept current with the metadata. */
export class ClientPolicy {
  /** Undefined without an authorizer. */
  readonly access: AccessControl | undefined
  readonly meter: QuotaMeter
  readonly #authorizer: AclAuthorizer | undefined
  readonly #quotas = new ClientQuotas()
  /** By the records of a snapshot, which may become obsolete instead of being applied. */
  readonly #preparedAcls = new WeakMap<readonly MetadataRecord[], AclIndex>()
  #image: MetadataImage | undefined

  constructor({ config, clock }: { config: BrokerConfig; clock: Clock }, audit: AuditLog) {
    this.meter = new QuotaMeter(
      this.#quotas,
      clock,
      (context, action) => this.access?.allows(context, action) ?? true,
    )
    if (config.get('authorizer.class.name') === '') return
    this.#authorizer = new AclAuthorizer({
      superUsers: parseSuperUsers(config.get('super.users')),
      allowsByDefault: config.get('allow.everyone.if.no.acl.found'),
    })
    this.access = new AccessControl(this.#authorizer, audit)
  }

  /** The meter is first, so that denied requests are charged too. */
  get interceptors(): Interceptor[] {
    return [this.meter.interceptor, ...(this.access ? [this.access.interceptor] : [])]
  }

  /** Called once the image has caught up with the quorum. */
  load(image: MetadataImage, acls?: AclIndex): void {
    this.#image = image
    this.#quotas.load(image.clientQuotas.values())
    this.#authorizer?.load(acls ?? new AclIndex(image.acls.values()))
    this.access?.onAclsChanged()
  }

  /** Indexes the ACLs of a snapshot in steps, so that applying it only swaps the index. */
  *prepareSnapshot(records: readonly MetadataRecord[]): Generator<void> {
    if (this.#image === undefined || this.#authorizer === undefined) return
    const acls = new AclIndex()
    let count = 0
    for (const record of records) {
      if (record.type !== 'acl') continue
      acls.add(record.acl)
      if (++count % aclsPerStep === 0) yield
    }
    this.#preparedAcls.set(records, acls)
  }

  /** Called after `records` have been applied to the image. */
  onMetadataRecords(records: readonly MetadataRecord[]): void {
    if (this.#image === undefined) return
    if (isSnapshot(records)) this.load(this.#image, this.#preparedAcls.get(records))
    else this.#applyChanges(this.#image, records)
  }

  #applyChanges(image: MetadataImage, records: readonly MetadataRecord[]): void {
    if (records.some(({ type }) => type === 'clientQuota')) {
      this.#quotas.load(image.clientQuotas.values())
    }
    const changes = records.filter((record) => 'acl' in record)
    for (const { type, acl } of changes) {
      if (type === 'acl') this.#authorizer?.add(acl)
      else this.#authorizer?.remove(acl)
    }
    if (changes.length > 0) this.access?.onAclsChanged()
  }
}
