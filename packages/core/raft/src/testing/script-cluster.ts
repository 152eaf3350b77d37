/**
 * Interpreter for the data-driven scripts in testdata. Commands:
 *
 *   nodes N [limit=value…]      creates voters 1..N, with the voter set as entry 1 of term 1
 *   observer K                  creates an observer whose only contact is node 1
 *   log K TERM…                 sets the terms of K's stored entries 2, 3, …
 *   term K T [vote]             sets K's stored term and vote
 *   campaign K                  expires K's election timeout
 *   propose K TEXT…             proposes one entry per TEXT
 *   advance MS                  advances the clock in one step
 *   pass MS                     advances the clock in small steps, stabilizing after each
 *   run K…                      processes these replicas' output and queues their messages
 *   deliver FROM->TO [type]     delivers queued messages; `*` matches any replica
 *   drop FROM->TO [type]        drops queued messages
 *   duplicate FROM->TO [type]   delivers queued messages and keeps a copy queued
 *   stabilize [K…]              runs and delivers among these replicas until idle
 *   hold K / release K          stalls / resumes K's disk
 *   isolate K                   drops all future messages to and from K
 *   lose FROM->TO TYPE          drops all future matching messages
 *   heal                        undoes `isolate` and `lose`
 *   restart K [recovering] [lose=N]   restarts K without its last N entries
 *   read K ID · transfer K TO · forget K LEADER · add K V · remove K V · snapshot K
 *   status · progress K
 */
import { max } from '@naru/base'
import type { Entry, ReplicaKey } from '../entry.ts'
import type { Message } from '../messages.ts'
import type { RaftLimits } from '../options.ts'
import type { StoredState } from '../replica.ts'
import { formatMessage } from './format.ts'
import { ScriptNode } from './script-node.ts'

type Command = (args: string[]) => void

const maxRuns = 1_000
const stepMs = 50

export class ScriptCluster {
  readonly #nodes = new Map<ReplicaKey, ScriptNode>()
  #queued: Message[] = []
  readonly #isolated = new Set<ReplicaKey>()
  readonly #dropRules: { route: string | undefined; type: string | undefined }[] = []
  #nowMs = 0
  #lines: string[] = []

  /** Runs one command and returns its output. */
  command(line: string): string {
    const [name = '', ...args] = line.trim().split(/\s+/)
    const command = this.#commands[name]
    if (command === undefined) throw new Error(`Unknown command "${name}"`)
    this.#lines = []
    command(args)
    return this.#lines.length === 0 ? 'ok' : this.#lines.join('\n')
  }

  readonly #commands: Readonly<Record<string, Command>> = {
    nodes: ([count, ...limits]) => this.#makeNodes(Number(count), limits),
    observer: ([key]) => this.#makeNode(key as string, emptyState(), {}),
    log: ([key, ...terms]) => this.#setLog(key, terms),
    term: ([key, term, vote]) =>
      this.#node(key).restart(this.#nowMs, { hardState: { term: BigInt(term as string), vote } }),
    campaign: ([key]) => {
      const { raft } = this.#node(key)
      raft.tick(Math.max(this.#nowMs, raft.deadlineMs))
    },
    propose: ([key, ...texts]) => {
      const proposals = texts.map((text) => ({ kind: 'data', payload: Buffer.from(text) }) as const)
      this.#report(this.#node(key).raft.propose(proposals))
    },
    advance: ([ms]) => this.#advance(Number(ms)),
    pass: ([ms]) => {
      for (let elapsedMs = 0; elapsedMs < Number(ms); elapsedMs += stepMs) {
        this.#advance(stepMs)
        this.#stabilize([])
      }
    },
    run: (keys) => this.#run(keys),
    deliver: ([route, type]) => this.#deliver(this.#take(route, type)),
    drop: ([route, type]) => void this.#take(route, type),
    duplicate: ([route, type]) => {
      const messages = this.#take(route, type)
      this.#queued.push(...messages)
      this.#deliver(messages)
    },
    stabilize: (keys) => this.#stabilize(keys),
    hold: ([key]) => {
      this.#node(key).isHeld = true
    },
    release: ([key]) => {
      this.#node(key).isHeld = false
      this.#node(key).finishWrite(this.#nowMs)
    },
    isolate: ([key]) => void this.#isolated.add(key as string),
    lose: ([route, type]) => void this.#dropRules.push({ route, type }),
    heal: () => {
      this.#isolated.clear()
      this.#dropRules.length = 0
    },
    read: ([key, id]) => this.#report(this.#node(key).raft.read(Number(id))),
    transfer: ([key, to]) => this.#report(this.#node(key).raft.transferLeadership(to as string)),
    forget: ([key, leader]) => this.#node(key).raft.forgetLeader(leader as string, this.#nowMs),
    add: ([key, voter]) =>
      this.#report(this.#node(key).raft.changeVoters({ add: voter as string })),
    remove: ([key, voter]) =>
      this.#report(this.#node(key).raft.changeVoters({ remove: voter as string })),
    snapshot: ([key]) => {
      const { index, term } = this.#node(key).takeSnapshot()
      this.#print(`  ${key} has a snapshot of ${index}/${term}`)
    },
    restart: ([key, ...options]) => this.#restart(key, options),
    status: () => this.#status(),
    progress: ([key]) => this.#progress(key),
  }

  #makeNodes(count: number, limits: string[]): void {
    const voters = Array.from({ length: count }, (_, position) => `${position + 1}`)
    const entry: Entry = { index: 1n, term: 1n, kind: 'voters', voters }
    const hardState = { term: 1n, vote: undefined }
    const stored = {
      hardState,
      snapshot: undefined,
      entries: [entry],
      isRecovering: false,
      recoveryEpoch: 0,
    }
    const overrides = Object.fromEntries(
      limits.map((limit) => [limit.split('=')[0], Number(limit.split('=')[1])]),
    )
    for (const key of voters) this.#makeNode(key, stored, overrides)
    this.#lines = []
  }

  #makeNode(key: ReplicaKey, stored: StoredState, limits: Partial<RaftLimits>): void {
    const print = (line: string) => this.#print(line)
    this.#nodes.set(
      key,
      new ScriptNode({ key, stored, contacts: ['1'], limits, print }, this.#nowMs),
    )
  }

  #setLog(key: string | undefined, terms: string[]): void {
    const node = this.#node(key)
    const entries = terms.map(
      (term, position): Entry => ({
        index: BigInt(position + 2),
        term: BigInt(term),
        kind: 'noop',
      }),
    )
    const last = entries.at(-1)?.term ?? 1n
    const term = max(last, node.stored.hardState.term)
    const first = node.stored.entries.slice(0, 1)
    node.restart(this.#nowMs, {
      hardState: { term, vote: undefined },
      entries: [...first, ...entries],
    })
  }

  #restart(key: string | undefined, options: string[]): void {
    const node = this.#node(key)
    const lost = Number(options.find((option) => option.startsWith('lose='))?.slice(5) ?? 0)
    const entries = node.stored.entries.slice(0, node.stored.entries.length - lost)
    const isRecovering = options.includes('recovering')
    const recoveryEpoch = node.stored.recoveryEpoch + (isRecovering ? 1 : 0)
    node.restart(this.#nowMs, { entries, isRecovering, recoveryEpoch })
  }

  #advance(ms: number): void {
    this.#nowMs += ms
    for (const { raft } of this.#nodes.values()) {
      if (raft.deadlineMs <= this.#nowMs) raft.tick(this.#nowMs)
    }
  }

  #run(keys: string[]): void {
    for (const key of keys) {
      const messages = this.#node(key).run(this.#nowMs)
      this.#queued.push(...messages.filter((message) => !this.#shouldDrop(message)))
    }
  }

  #stabilize(keys: string[]): void {
    const targets = keys.length > 0 ? keys : [...this.#nodes.keys()]
    for (let runs = 0; runs < maxRuns; runs++) {
      this.#run(targets)
      const deliverable = this.#queued.filter(({ to }) => targets.includes(to))
      if (deliverable.length === 0) return
      this.#queued = this.#queued.filter(({ to }) => !targets.includes(to))
      for (const message of deliverable)
        this.#nodes.get(message.to)?.raft.step(message, this.#nowMs)
    }
    throw new Error(`The cluster did not stabilize within ${maxRuns} rounds`)
  }

  /** Dequeues the messages that match a route such as `1->2` or `*->3`. */
  #take(route = '*->*', type?: string): Message[] {
    const isMatch = (message: Message) => matchesRoute(message, route, type)
    const matched = this.#queued.filter(isMatch)
    this.#queued = this.#queued.filter((message) => !isMatch(message))
    if (matched.length === 0) throw new Error(`No queued message matches ${route} ${type ?? ''}`)
    return matched
  }

  #deliver(messages: readonly Message[]): void {
    for (const message of messages) {
      this.#print(`  ${formatMessage(message)}`)
      this.#nodes.get(message.to)?.raft.step(message, this.#nowMs)
    }
  }

  #status(): void {
    for (const [key, { raft }] of this.#nodes) {
      const { lastIndex, durableIndex, commitIndex, baseIndex } = raft.log
      const state = raft.isRecovering ? ' recovering' : ''
      this.#print(
        `  ${key}: ${raft.role}${state} term ${raft.term} leader ${raft.leader ?? '-'} base ${baseIndex} commit ${commitIndex} durable ${durableIndex} last ${lastIndex}`,
      )
    }
  }

  #progress(key: string | undefined): void {
    for (const [replica, progress] of this.#node(key).raft.progress) {
      const { state, matchIndex, nextIndex, isRecovering } = progress
      this.#print(
        `  ${replica}: ${state} match ${matchIndex} next ${nextIndex}${isRecovering ? ' recovering' : ''}`,
      )
    }
  }

  #report(result: unknown): void {
    if (typeof result === 'string') this.#print(`  rejected: ${result}`)
  }

  #shouldDrop(message: Message): boolean {
    const isPartitioned = this.#isolated.has(message.from) || this.#isolated.has(message.to)
    return (
      isPartitioned || this.#dropRules.some(({ route, type }) => matchesRoute(message, route, type))
    )
  }

  #node(key: string | undefined): ScriptNode {
    const node = this.#nodes.get(key ?? '')
    if (node === undefined) throw new Error(`Unknown replica "${key}"`)
    return node
  }

  #print(line: string): void {
    this.#lines.push(line)
  }
}

/** Whether a message matches a route such as `1->2` or `*->3`, and optionally a type. */
function matchesRoute(message: Message, route = '*->*', type?: string): boolean {
  const [from, to] = route.split('->')
  return (
    (from === '*' || message.from === from) &&
    (to === '*' || message.to === to) &&
    (type === undefined || message.type === type)
  )
}

function emptyState(): StoredState {
  const hardState = { term: 0n, vote: undefined }
  return { hardState, snapshot: undefined, entries: [], isRecovering: false, recoveryEpoch: 0 }
}
