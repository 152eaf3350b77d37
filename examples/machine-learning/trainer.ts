/** Fits a model to all labels so far after each week of event time, and publishes it. */
import { type Client, serdes } from '@naru/client'
import Regression from 'ml-regression-multivariate-linear'
import { dayMs, type LabeledObservation, type Model, topics } from './events.ts'

export const modelName = 'arrival-delay'
const weekMs = 7 * dayMs

export async function train(client: Client, onPublish: (model: Model) => void): Promise<void> {
  await using producer = client.producer({ valueSerializer: serdes.json<Model>() })
  const valueDeserializer = serdes.json<LabeledObservation>()
  const records = client.consume(topics.training, {
    from: 'earliest',
    valueDeserializer,
  })
  const rows: LabeledObservation[] = []
  let version = 0
  let nextTraining: number | undefined
  for await (const { value: row } of records) {
    if (row === null) continue
    nextTraining ??= row.time - (row.time % dayMs) + weekMs
    if (row.time >= nextTraining) {
      const model = fit(rows, ++version, nextTraining)
      await producer.send({ topic: topics.models, key: modelName, value: model })
      onPublish(model)
      nextTraining += weekMs
    }
    rows.push(row)
  }
}

function fit(rows: readonly LabeledObservation[], version: number, trainedUntil: number): Model {
  const regression = new Regression(
    rows.map(({ features }) => features),
    rows.map(({ delay }) => [delay]),
    { statistics: false },
  )
  const serialized = { ...regression.toJSON(), weights: regression.weights }
  const meanDelay = rows.reduce((sum, { delay }) => sum + delay, 0) / rows.length
  return { version, trainedUntil, meanDelay, regression: serialized }
}
