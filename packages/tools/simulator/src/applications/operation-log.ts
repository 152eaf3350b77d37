/** What the applications observed. Times are those of the cluster's monotonic clock. */

export interface Write {
  readonly writer: string
  readonly partition: number
  readonly value: string
  /** Shared by the writes of a transaction. */
  readonly transaction?: object
  outcome: 'applied' | 'not-applied' | 'unknown'
  /** Set if the write was acknowledged. */
  offset?: bigint
}

/** One call of a handler. */
export interface Handling {
  readonly offset: bigint
  readonly key: string
  readonly value: string
  readonly startMs: number
  /** Unset while the handler runs, or if its process crashed. */
  endMs?: number
  hasFailed?: boolean
}

/** The ownership of a partition by a member, from `onAssigned` on. */
export interface Tenure {
  readonly member: string
  readonly partition: number
  /** Whether records are handled in order per partition or per key, or in transactions. */
  readonly order: 'partition' | 'key' | 'transaction'
  readonly startOffset: bigint
  readonly startMs: number
  readonly handlings: Handling[]
  end?: { readonly kind: 'revoked' | 'lost' | 'crashed'; readonly atMs: number }
}

/** A period in which timeouts may expire. */
export interface Disturbance {
  /** The only application that is affected. Default: all. */
  readonly application?: string
  readonly startMs: number
  endMs: number
}

/** How long a disturbance has effects: timeouts that expire, and brokers that recover. */
const aftermathMs = 15_000

export class OperationLog {
  readonly writes: Write[] = []
  /** In order of assignment. */
  readonly tenures: Tenure[] = []
  readonly disturbances: Disturbance[] = []
  /** Violations that applications saw. Throwing them would only hand them to the client. */
  readonly violations: string[] = []

  /** Whether a disturbance may have affected an application at some time in `[fromMs, toMs]`. */
  isDisturbed(application: string, fromMs: number, toMs = fromMs): boolean {
    return this.disturbances.some(
      (disturbance) =>
        (disturbance.application ?? application) === application &&
        disturbance.startMs <= toMs &&
        fromMs <= disturbance.endMs + aftermathMs,
    )
  }
}
