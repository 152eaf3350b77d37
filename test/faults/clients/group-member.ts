/** A slot in a consumer group. When its member exits, a new member replaces it. */
import type { OperationRecorder } from '../operation-recorder.ts'
import type { ClientProcess } from './client-process.ts'
import type { Group } from './groups.ts'

/** A member that does not leave gracefully within this time is killed. */
const leaveTimeoutMs = 10_000

export class GroupMember {
  readonly #group: Group
  readonly #slot: number
  readonly #recorder: OperationRecorder
  readonly #start: (client: string) => ClientProcess
  #process: ClientProcess | undefined
  #incarnation = 0

  /** `start` spawns a member process with the given client id. */
  constructor(
    group: Group,
    slot: number,
    recorder: OperationRecorder,
    start: (client: string) => ClientProcess,
  ) {
    this.#group = group
    this.#slot = slot
    this.#recorder = recorder
    this.#start = start
    void this.join()
  }

  get sessionTimeoutMs(): number {
    return this.#group.sessionTimeoutMs
  }

  /** Resolves when the member has its first assignment. */
  join(): Promise<void> {
    const { name: group } = this.#group
    const client = `${group}-${this.#slot}.${++this.#incarnation}`
    const child = this.#start(client)
    this.#process = child
    void child.exited.then(() => {
      const revocation = { kind: 'assign', client, group, partitions: [] } as const
      this.#recorder.add({ ...revocation, atMs: Date.now() })
      if (this.#process === child) void this.join()
    })
    return child.firstOutput
  }

  async leave(): Promise<void> {
    const child = this.#detach()
    const timer = setTimeout(() => child?.kill(), leaveTimeoutMs)
    await child?.finish()
    clearTimeout(timer)
  }

  async kill(): Promise<void> {
    await this.#detach()?.kill()
  }

  freeze(): void {
    this.#process?.signal('SIGSTOP')
  }

  unfreeze(): void {
    this.#process?.signal('SIGCONT')
  }

  /** Detaches the current process so that its exit does not trigger a restart. */
  #detach(): ClientProcess | undefined {
    const child = this.#process
    this.#process = undefined
    return child
  }
}
