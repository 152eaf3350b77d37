import { compileNamePattern } from '@naru/patterns'
import type { SinkPlan } from '../config/planner.ts'
import { buildTransforms } from '../transforms/index.ts'
import type { TaskRun } from './task.ts'
import { routedTopic } from './transform-probes.ts'

/** Implements `SinkTaskContext.receivesTopic`. */
export async function receivesTopic(run: TaskRun<SinkPlan>, topic: string): Promise<boolean> {
  const { steps } = buildTransforms(run.plan.resolved, 'sink', {
    classes: run.host.planner.plugins,
  })
  return (await consumedTopics(run)).some((name) => routedTopic(steps, name) === topic)
}

async function consumedTopics({ client, plan }: TaskRun<SinkPlan>): Promise<readonly string[]> {
  const { topics, 'topics.regex': regex } = plan.settings
  if (topics.length > 0) return topics
  const pattern = compileNamePattern(regex)
  return (await client.admin.listTopics()).flatMap(({ name }) => (pattern.test(name) ? name : []))
}
