import {
  defaultGroupSettings,
  GroupCoordinator,
  GroupTopics,
  type Responder,
} from '@naru/group-coordinator'
import type { TestCluster } from '@naru/metadata/testing'
import { kafkaErrors, type Result } from '@naru/model'
import type { Ports } from '../ports.ts'

type Groups = Ports['groups']

/** A single coordinator whose records commit immediately. */
export class LocalGroups implements Groups {
  readonly commit = this.execute
  readonly #coordinator: GroupCoordinator
  #ids = 0

  constructor(cluster: TestCluster) {
    const settings = { ...defaultGroupSettings, initialRebalanceDelayMs: 0 }
    this.#coordinator = new GroupCoordinator(
      settings,
      new GroupTopics(() => cluster.image.topics),
      { historyStartMs: () => Number(cluster.image.history?.id ?? 0n) },
    )
  }

  readonly coordinatorOf = () => 1
  readonly leaderEpochAt = async () => 0
  readonly partitionOf = () => 0
  readonly runtimeOf = async () => undefined

  newMemberId(client: string): string {
    return `${client}-${++this.#ids}`
  }

  async find(groupId: string): Promise<Result<number>> {
    return groupId === 'nowhere' ? kafkaErrors.COORDINATOR_NOT_AVAILABLE : 1
  }

  execute<T>(_: string, command: Parameters<Groups['execute']>[1]): Promise<Result<T>> {
    return new Promise((resolve) => {
      command(this.#coordinator, resolve as Responder<unknown>, { nowMs: 0, timestampMs: 0 })
      for (const respond of this.#coordinator.drain().responses) respond()
    })
  }

  list(): Promise<never> {
    return Promise.reject(new Error('Unexpected call to list groups'))
  }
}
