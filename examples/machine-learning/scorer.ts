/** Predicts the delay of each departure with the latest model. */
import { StreamsBuilder } from '@naru/streams'
import Regression from 'ml-regression-multivariate-linear'
import { type Model, type Observation, type Prediction, topics } from './events.ts'
import { modelName } from './trainer.ts'

export function scorerTopology() {
  const builder = new StreamsBuilder()
  // Every instance follows the whole topic, so a new version applies from the next record on.
  const models = builder.globalTable<string, Model>(topics.models)
  builder
    .stream<string, Observation>(topics.features)
    .leftJoin(models, predict, { key: () => modelName })
    .to(topics.predictions)
  return builder.build()
}

function predict(observation: Observation, model: Model | null): Prediction {
  if (model === null) return { ...observation, version: null, delay: null }
  const [delay = null] = Regression.load(model.regression).predict(observation.features)
  return { ...observation, version: model.version, delay }
}
