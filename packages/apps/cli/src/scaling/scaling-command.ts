/** The flow that the scaling commands share: plan, confirm, start, follow, and cancel. */

import { pluralize } from '@naru/base'
import { confirm, planLine, printHint, printRows, successLine, warn } from '@naru/cli-kit'
import { describeMoves, formatPlan, planView, progressPrinter } from '@naru/cli-kit/plan-view'
import type { Admin } from '@naru/client'
import {
  cancelMoves,
  drain,
  fetchClusterLoad,
  finishMoves,
  type Goal,
  ongoingMoves,
  type Plan,
  planMoves,
  risksOf,
  startMoves,
} from '@naru/scaling'
import type { ScalingOptions } from './scaling-options.ts'

export class ScalingCommand {
  readonly #admin: Admin
  readonly #goal: Goal
  readonly #options: ScalingOptions

  constructor(admin: Admin, goal: Goal, options: ScalingOptions) {
    this.#admin = admin
    this.#goal = goal
    this.#options = options
  }

  /** Runs a command that consists only of moves. `outcome` describes the state that they reach. */
  async run(outcome: string): Promise<void> {
    if (this.#options.cancel === true) return this.cancel()
    const reviewed = await this.plan()
    if (!(await this.review(reviewed))) return
    // Plan again, because the prompt may have been open for hours, and the reviewed plan would undo
    // the reassignments since then.
    const plan = this.#options.yes === true ? reviewed : await this.plan()
    if (await this.execute(plan)) await this.report(plan, outcome)
  }

  /** Counts moves in progress as done, so a second run plans only what the first did not start. */
  async plan(): Promise<Plan> {
    return planMoves(await fetchClusterLoad(this.#admin), this.#goal)
  }

  /** Prints the plan and asks for confirmation. Returns false after a dry run. */
  async review(plan: Plan, otherSteps: readonly string[] = []): Promise<boolean> {
    const { format, dryRun = false } = this.#options
    const steps = [...(plan.moves.length > 0 ? [describeMoves(plan.moves)] : []), ...otherSteps]
    const ongoing = await ongoingMoves(this.#admin, this.#goal)
    this.print(formatPlan(plan, format))
    for (const risk of risksOf(plan)) warn(risk)
    if (ongoing.length > 0) this.print(`${pluralize(ongoing.length, 'partition')} already moving\n`)
    if (dryRun) {
      const text = () =>
        steps.length === 0 ? 'nothing to move\n' : steps.map((step) => planLine(step)).join('')
      await printRows(planView, [plan], { format, text, document: { applied: false } })
    } else if (steps.length > 0) {
      await confirm(this.#options, steps.join(', then '), {
        expectedInput: 'y',
        prompt: 'Continue? (y/n)',
      })
    }
    return !dryRun
  }

  /** Returns false if the command ends without waiting for the moves. */
  async execute(plan: Plan): Promise<boolean> {
    const { moves } = plan
    await startMoves(this.#admin, moves, this.#options.throttle)
    if (!this.#options.wait) {
      await this.report(
        plan,
        `started ${pluralize(moves.length, 'move')}; run the command again to follow and finish`,
      )
      return false
    }
    if (moves.length > 0)
      printHint('The moves continue if this command is interrupted; --cancel stops them')
    const onProgress = progressPrinter((line) => process.stderr.write(line))
    await finishMoves(this.#admin, { goal: this.#goal, moves }, onProgress)
    return true
  }

  /** Returns undefined if the command ends without waiting for the moves. */
  drain(nodeIds: readonly number[]): Promise<Plan | undefined> {
    const steps = { plan: () => this.plan(), execute: (plan: Plan) => this.execute(plan) }
    return drain(this.#admin, steps, nodeIds)
  }

  async cancel(): Promise<void> {
    const { format, dryRun = false } = this.#options
    const ongoing = await ongoingMoves(this.#admin, this.#goal)
    if (!dryRun) await cancelMoves(this.#admin, ongoing)
    const moves = ongoing.map(({ topic, partition, target, replicas }) => {
      return { topic, partition, before: target, after: replicas, copies: 0, copyBytes: 0 }
    })
    const count = pluralize(moves.length, 'move')
    const text = () => (dryRun ? planLine(`cancel ${count}`) : successLine(`cancelled ${count}`))
    await printRows(planView, [{ moves, brokers: [] }], {
      format,
      text,
      document: { applied: !dryRun },
    })
  }

  report(plan: Plan, outcome: string): Promise<void> {
    const text = () => successLine(outcome)
    return printRows(planView, [plan], {
      format: this.#options.format,
      text,
      document: { applied: true },
    })
  }

  /** Prints intermediate output, which machine-readable formats omit. */
  print(text: string): void {
    if (['table', 'wide'].includes(this.#options.format)) process.stdout.write(text)
  }
}
