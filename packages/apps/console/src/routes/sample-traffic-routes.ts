import { type Caller, HttpError } from '@naru/service-kit'
import { type SampleProgress, type SampleTraffic, sampleGroup, sampleTopic } from '../api-types.ts'
import { type ConsoleContext, requires } from '../context.ts'
import { withoutInternalTopics } from '../internal-names.ts'
import { ownsSampleTopic } from '../sample-traffic/sample-topic.ts'
import { TrafficGenerator } from '../sample-traffic/traffic-generator.ts'

const url = '/api/sample-traffic'
const topicOperations = ['CREATE', 'DESCRIBE_CONFIGS', 'READ', 'WRITE'] as const
const hidden = { isOffered: false, isRunning: false, consumed: 0 }

export function addSampleTrafficRoutes(context: ConsoleContext): void {
  const { app, clock, monitors, random, resources } = context
  const generator = resources.use(new TrafficGenerator(clock, random))
  const options = { config: requires.user }

  app.get(url, options, async ({ caller }): Promise<SampleTraffic> => {
    // Pages poll this route, so it skips the check of the group, whose denial is audited.
    if (!(await mayUseTopic(caller))) return hidden
    const { progress } = generator
    if (progress.isRunning) return { ...progress, isOffered: true }
    const { topics } = withoutInternalTopics((await monitors.of(caller).observe()).sample)
    const exists = topics.some(({ name }) => name === sampleTopic)
    const isOffered = exists ? await ownsSampleTopic(caller.client) : topics.length === 0
    return { ...progress, isOffered }
  })

  app.post(url, options, async ({ caller }): Promise<SampleProgress> => {
    await requirePermissions(caller)
    await generator.start(caller)
    monitors.of(caller).invalidate()
    return generator.progress
  })

  app.delete(url, options, async ({ caller }): Promise<SampleProgress> => {
    await caller.requireTopics('WRITE', [sampleTopic])
    await generator.stop()
    return generator.progress
  })
}

/** Asks the brokers even without logins, because the console's own user may be read-only. */
async function mayUseTopic({ client }: Caller): Promise<boolean> {
  const { acls } = client.admin
  const allowed = (await acls.topicOperations([sampleTopic])).get(sampleTopic) ?? []
  return topicOperations.every((operation) => allowed.includes(operation))
}

async function requirePermissions(caller: Caller): Promise<void> {
  if ((await mayUseTopic(caller)) && (await caller.client.admin.acls.mayReadGroup(sampleGroup)))
    return
  const onTopic = `${topicOperations.join(', ')} on topic ${sampleTopic}`
  throw new HttpError(40301, `Sample traffic needs ${onTopic}, and READ on group ${sampleGroup}`)
}
