/**
 * Tracks a partition's *losses*: objects that its manifest lists, but that are missing or corrupt.
 *
 * Reads and `naru storage verify` report losses. A sweep checks whether the known losses persist,
 * and looks for a new one. See rule T10 in docs/internals/TIERED-STORAGE.md.
 */
import {
  type Extent,
  isPage,
  type Loss,
  type Manifest,
  manifestName,
  parseObjectName,
  SweepSchedule,
} from '@naru/remote-log'
import { RemoteLogError } from '../errors.ts'
import type { PartitionObjects } from '../partition-objects.ts'
import type { ClusterPorts } from '../ports.ts'
import { type VerificationOptions, verifySegment } from '../status/verify-segment.ts'
import { type Inventory, sweep } from './garbage.ts'

/** Bounds the size of a manifest, and the downloads of a sweep. */
export const maxLosses = 100

type Ports = Pick<ClusterPorts, 'logger'>

export class Losses {
  readonly schedule = new SweepSchedule()
  readonly #objects: PartitionObjects
  readonly #ports: Ports
  readonly #log: string
  #known: readonly Loss[] = []

  constructor(objects: PartitionObjects, ports: Ports, log: string) {
    this.#objects = objects
    this.#ports = ports
    this.#log = log
  }

  /** Not exhaustive: a sweep ends at the first loss that it confirms. */
  get known(): readonly Loss[] {
    return this.#known
  }

  /** Describes the first known loss. */
  get failure(): RemoteLogError | undefined {
    const [loss] = this.#known
    if (loss === undefined) return undefined
    return loss.isMissing ? this.#objects.missing(loss.name) : this.#objects.corrupt(loss.name)
  }

  isSweepDue(startOffset: bigint): boolean {
    return this.schedule.isDue(this.#known, startOffset)
  }

  /** Adds the findings of a read or of an earlier leader. Requests a sweep if one is new. */
  add(losses: readonly Loss[]): void {
    // A lost manifest is not remembered, because the leader reads it again before each sweep.
    if (this.#remember(losses) || losses.some(({ name }) => name === manifestName))
      this.schedule.request()
  }

  /** Like `add`, but also checks the known losses again, which may have been repaired since. */
  addVerified(losses: readonly Loss[]): void {
    this.add(losses)
    if (this.#known.length > 0) this.schedule.request()
  }

  /** Forgets the objects that a repair has replaced. */
  forget(names: readonly string[]): void {
    this.#known = this.#known.filter(({ name }) => !names.includes(name))
  }

  /** Deletes garbage, forgets the objects that are intact or unneeded, and looks for a new loss. */
  async sweep(manifest: Manifest, signal: AbortSignal): Promise<void> {
    const complete = this.schedule.begin()
    const inventory = await sweep(this.#objects, manifest)
    this.#known = this.#known.filter(({ name }) => inventory.listed.has(name))
    await this.#examine(inventory, signal)
    complete()
  }

  async #examine({ listed, suspects }: Inventory, signal: AbortSignal): Promise<void> {
    for (const known of this.#known) {
      const extent = listed.get(known.name)
      const loss = extent && (await this.#confirm(extent, { isDeep: true, signal }))
      if (signal.aborted) return
      this.#known = this.#known.flatMap((it) => (it === known ? (loss ?? []) : it))
      if (loss !== undefined) return
    }
    for (const suspect of suspects.values().take(maxLosses)) {
      const loss = await this.#confirm(suspect, { isDeep: false, signal })
      if (signal.aborted) return
      if (loss === undefined) continue
      this.#remember([loss])
      const key = this.#objects.keyOf(loss.name)
      return this.#ports.logger.error('remote-object-lost', { log: this.#log, key })
    }
  }

  /**
   * Returns a loss only if a read fails and the store's current manifest still lists the object. A
   * listing may be incomplete, and a later leader may have deleted the object on purpose.
   */
  async #confirm(extent: Extent, options: VerificationOptions) {
    try {
      // The sweep has read the pages.
      if (!isPage(extent)) await verifySegment(this.#objects, extent, options)
      return undefined
    } catch (error) {
      if (!(error instanceof RemoteLogError)) throw error
      return (await this.#objects.isListed(extent)) ? error.loss : undefined
    }
  }

  /** Returns true if any loss is new. */
  #remember(losses: readonly Loss[]): boolean {
    const isNew = ({ name }: Loss) =>
      parseObjectName(name) !== undefined && !this.#known.some((it) => it.name === name)
    const added = losses.filter(isNew).slice(0, maxLosses - this.#known.length)
    this.#known = [...this.#known, ...added]
    return added.length > 0
  }
}
