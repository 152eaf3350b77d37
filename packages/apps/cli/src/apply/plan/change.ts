/**
 * The steps of a plan of `naru apply`. A `Change` has the text that the user reviews, and the
 * `Request` that ../remote/execute.ts sends to a broker, the schema registry or Connect.
 */
import type { Acl, ConfigResource, QuotaEntity } from '@naru/client'
import type { ClientQuotaKey } from '@naru/model'
import type { RegistryConfig } from '@naru/serdes'
import type {
  Connector,
  ConnectorState,
  Declaration,
  Mechanism,
  Observation,
  Path,
  Problem,
  Registration,
  Topic,
  User,
} from '../state.ts'

export type Request =
  | { readonly type: 'createTopic'; readonly topic: Topic }
  | { readonly type: 'createPartitions'; readonly partitions: number }
  | { readonly type: 'deleteTopic' }
  | {
      readonly type: 'alterConfigs'
      readonly resource: ConfigResource
      readonly changes: Readonly<Record<string, string | undefined>>
    }
  | { readonly type: 'setPassword'; readonly user: User & { readonly password: string } }
  | { readonly type: 'deleteCredentials'; readonly mechanisms: readonly Mechanism[] | undefined }
  | { readonly type: 'createAcls' | 'deleteAcls'; readonly acls: readonly Acl[] }
  | {
      readonly type: 'alterQuotas'
      readonly entity: QuotaEntity
      readonly changes: Readonly<Partial<Record<ClientQuotaKey, number | null>>>
    }
  | {
      readonly type: 'configureRegistry'
      /** Undefined for the registry as a whole. */
      readonly subject: string | undefined
      readonly config: RegistryConfig
      /** Whether the other settings are removed. */
      readonly replaces: boolean
    }
  | {
      readonly type: 'registerSchema'
      readonly registration: Registration
      /**
       * Set if the compatibility check is skipped. The subject's level is then NONE during the
       * registration, and this config is restored afterwards.
       */
      readonly suspendedConfig: RegistryConfig | undefined
    }
  | { readonly type: 'deleteSchema'; readonly version: number }
  | { readonly type: 'createConnector' | 'configureConnector'; readonly connector: Connector }
  | { readonly type: 'setConnectorState'; readonly state: ConnectorState }
  | { readonly type: 'deleteConnector' }

/** Records that a change deletes, or lets the brokers delete sooner. */
export interface Loss {
  readonly topic: string
  readonly reason: string
  /** Set if the records within this age are safe. */
  readonly keptMs?: number
  /** Set if this much of each partition is safe. */
  readonly keptBytes?: number
}

export interface Change {
  readonly action: 'create' | 'update' | 'delete'
  /** The type of the resource, such as `topic`. */
  readonly kind: string
  readonly name: string
  readonly path: Path
  /** Lines for the reader, without secrets. */
  readonly details: readonly string[]
  readonly losses?: readonly Loss[]
  /** Why the change needs a confirmation, although it deletes nothing. */
  readonly caution?: string
  readonly request: Request
}

export interface PlanOptions {
  /** Whether to delete the resources that a declared section omits. */
  readonly prune?: boolean | undefined
  /** Whether to write the secrets that cannot be compared. */
  readonly rewriteSecrets?: boolean | undefined
}

/** The input of each part of the planner, which adds to its problems and warnings. */
export interface Planning extends PlanOptions {
  readonly declared: Declaration
  readonly observed: Observation
  readonly problems: Problem[]
  readonly warnings: string[]
}

/** For example `retention.ms: 1000 → (unset)`. */
export function transition(name: string, before: unknown, after: unknown): string {
  const shown = (value: unknown) => (value === '' ? "''" : (value ?? '(unset)'))
  return before === undefined
    ? `${name}: ${shown(after)}`
    : `${name}: ${shown(before)} → ${shown(after)}`
}

export function isDestructive({
  action,
  losses = [],
  caution,
}: Pick<Change, 'action' | 'losses' | 'caution'>): boolean {
  return action === 'delete' || losses.length > 0 || caution !== undefined
}
