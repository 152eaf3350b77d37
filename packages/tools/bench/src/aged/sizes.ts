/** How much state an aged cluster holds, and what that state is called. */

export interface Size {
  readonly topics: number
  /** Abandoned groups, each with an offset for every partition of one topic. */
  readonly groups: number
  readonly transactionalIds: number
  readonly acls: number
  /** Idle consumers, each with a connection. */
  readonly consumers: number
  /** Members of the large group, and the topics that it subscribes to. */
  readonly members: number
}

export const partitionsPerTopic = 10
export const offsetsPerGroup = 100

const divisors = { tiny: 1000, small: 100, medium: 10, large: 1 }
export type SizeName = keyof typeof divisors
export const sizeNames = Object.keys(divisors) as SizeName[]

export function sizeOf(name: SizeName): Size {
  const scaled = (large: number) => Math.max(2, large / divisors[name])
  return {
    topics: scaled(3_000),
    groups: scaled(50_000),
    transactionalIds: scaled(2_000_000),
    acls: scaled(50_000),
    consumers: scaled(10_000),
    members: scaled(1_000),
  }
}

/** Returns the names `prefix-0` to `prefix-(count - 1)`. */
export function numbered(prefix: string, count: number): string[] {
  return Array.from({ length: count }, (_, index) => `${prefix}-${index}`)
}

export function formatCount(count: number): string {
  return count.toLocaleString('en-US')
}
