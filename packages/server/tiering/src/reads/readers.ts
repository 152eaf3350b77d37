import type { RemoteClient } from '@naru/replicas'
import { Account, type ReadBudget } from './read-budget.ts'
import { Ticket, type TicketOptions } from './ticket.ts'

export const maxReadsPerPrincipal = 16_384

/** A stream, a search or the read of a single record. */
interface Read {
  close(): void
}

/** One client of the remote logs. All its partitions draw on one share of the budget. */
export class Reader {
  readonly reads = new Set<Read>()
  /** The monotonic time at which the reader last got records, or gave up those that it left. */
  progressMs = Number.NEGATIVE_INFINITY
  readonly #budget: ReadBudget
  readonly #account: Account

  constructor(budget: ReadBudget, principal: string) {
    this.#budget = budget
    this.#account = new Account(principal)
  }

  /** Small enough that each of the reader's streams can have several blocks in flight. */
  get maxBlockBytes(): number {
    return this.#budget.shareOf(this.#account) / this.reads.size / 4
  }

  /** Whether downloaded blocks wait for this reader. */
  get hasUnreadBlocks(): boolean {
    return this.#account.leases.size > this.#account.downloads
  }

  newTicket(options: TicketOptions): Ticket {
    return new Ticket(this.#budget, this.#account, options)
  }

  releaseUnreadBlocks(): void {
    for (const lease of this.#account.leases) lease.onRevoked?.()
  }
}

interface Principal {
  /** By the id of the client. */
  readonly readers: Map<unknown, { reader: Reader; unsubscribe: (() => void) | undefined }>
  readCount: number
}

/** The readers of one broker. A reader exists while it has a read. */
export class Readers {
  readonly #budget: ReadBudget
  readonly #principals = new Map<string, Principal>()

  constructor(budget: ReadBudget) {
    this.#budget = budget
  }

  find({ principal, id }: RemoteClient): Reader | undefined {
    return this.#principals.get(principal)?.readers.get(id)?.reader
  }

  /**
   * Adds the read that `create` returns, which must call `onClosed` once. It is closed when the
   * client disconnects. Returns undefined if the principal has too many.
   */
  open<T extends Read>(
    client: RemoteClient,
    create: (reader: Reader, onClosed: () => void) => T,
  ): T | undefined {
    const { principal: name, id } = client
    const principal: Principal = this.#principals.get(name) ?? { readers: new Map(), readCount: 0 }
    if (principal.readCount >= maxReadsPerPrincipal) return undefined
    const entry = principal.readers.get(id) ?? this.#connect(client)
    const { reader, unsubscribe } = entry
    const read = create(reader, () => {
      reader.reads.delete(read)
      if (--principal.readCount === 0) this.#principals.delete(name)
      if (reader.reads.size > 0) return
      principal.readers.delete(id)
      unsubscribe?.()
    })
    reader.reads.add(read)
    principal.readCount++
    principal.readers.set(id, entry)
    this.#principals.set(name, principal)
    return read
  }

  #connect({ principal, onDisconnect }: RemoteClient) {
    const reader = new Reader(this.#budget, principal)
    const unsubscribe = onDisconnect?.(() => {
      for (const read of reader.reads) read.close()
    })
    return { reader, unsubscribe }
  }
}
