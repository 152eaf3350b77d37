/** Adds partitions to a topic, and deletes the oldest records of its partitions. */
import { Type } from '@naru/service-kit'
import type { RecordDeletion } from '../api-types.ts'
import { type ConsoleContext, requires } from '../context.ts'
import {
  offsetShape,
  partitionShape,
  positionOf,
  positionShape,
} from '../records/search-request.ts'
import { topicParams as params } from './topic-routes.ts'

const growth = Type.Object({
  total: Type.Integer({ minimum: 1, maximum: 2 ** 31 - 1 }),
  validateOnly: Type.Optional(Type.Boolean()),
})
const deletionRequest = Type.Object({
  before: positionShape,
  partition: Type.Optional(partitionShape),
  force: Type.Optional(Type.Boolean()),
})
const deletion = Type.Object({
  topicId: Type.String(),
  force: Type.Optional(Type.Boolean()),
  partitions: Type.Array(
    Type.Object({
      partition: partitionShape,
      start: Type.Optional(offsetShape),
      before: offsetShape,
    }),
  ),
})

const describeGrowth = ({ total, validateOnly }: typeof growth.static) =>
  validateOnly ? null : `${total} in total`
const describeDeletion = ({ partitions, force }: typeof deletion.static) =>
  partitions.map(({ partition, before }) => `${partition} before ${before}`).join(', ') +
  (force ? ', forced' : '')

export function addPartitionRoutes({ app, monitors }: ConsoleContext): void {
  app.post(
    '/api/topics/:topic/partitions',
    {
      config: { ...requires.topic('alter'), audit: { describe: describeGrowth } },
      schema: { params, body: growth },
    },
    async ({ caller, params: { topic }, body: { total, validateOnly = false } }) => {
      await caller.client.admin.createPartitions(topic, total, { validateOnly })
      monitors.of(caller).invalidate()
      return {}
    },
  )

  app.post(
    '/api/topics/:topic/deletion-plan',
    {
      config: { ...requires.topic('delete'), audit: { exempt: 'A dry run' } },
      schema: { params, body: deletionRequest },
    },
    async ({ caller, params: { topic }, body }): Promise<RecordDeletion> => {
      const { topicId, partitions, force } = await caller.client.admin.planRecordDeletion(topic, {
        before: positionOf(body.before),
        partitions: body.partition === undefined ? undefined : [body.partition],
        force: body.force,
      })
      return {
        topicId,
        force,
        partitions: partitions.map(({ partition, start, before }) => {
          return { partition, start: start?.toString(), before: String(before) }
        }),
      }
    },
  )

  // Takes the offsets that `deletion-plan` returned, so that only what the user previewed is
  // deleted. A position such as "latest" could have moved since.
  app.post(
    '/api/topics/:topic/delete-records',
    {
      config: { ...requires.topic('delete'), audit: { describe: describeDeletion } },
      schema: { params, body: deletion },
    },
    async ({ caller, params: { topic }, body }) => {
      const partitions = body.partitions.map(({ partition, start, before }) => {
        return {
          partition,
          start: start === undefined ? undefined : BigInt(start),
          before: BigInt(before),
        }
      })
      const { topicId, force } = body
      await caller.client.admin.applyRecordDeletion({ topic, topicId, partitions, force })
      monitors.of(caller).invalidate()
      return {}
    },
  )
}
