import { connect, serdes } from '@naru/client'
import { loadFlights } from '@naru/demo/flights'
import { KafkaStreams, type Topology } from '@naru/streams'
import { startCluster } from '@naru/testing'
import { runExample, step, untilExit, waitFor } from '../support/example.ts'
import { dayMs, type FlightEvent, type Model, type Prediction, toEvents, topics } from './events.ts'
import { featureTopology } from './features.ts'
import { scorerTopology } from './scorer.ts'
import { train } from './trainer.ts'
import { printQuality, verifyRun } from './verify.ts'

await runExample(async () => {
  const { flights } = await loadFlights()
  const { bootstrap, directory } = await untilExit(startCluster())
  const client = await connect(bootstrap)
  const { models: modelTopic, ...otherTopics } = topics
  await client.admin.createTopic(modelTopic, { configs: { 'cleanup.policy': 'compact' } })
  for (const topic of Object.values(otherTopics)) {
    await client.admin.createTopic(topic, { partitions: 3 })
  }

  const start = async (applicationId: string, topology: Topology) => {
    const streams = new KafkaStreams(topology, { applicationId, bootstrap, stateDir: directory })
    await streams.start()
    return streams
  }
  await untilExit(start('features', featureTopology()))
  await untilExit(start('scorer', scorerTopology()))
  step('started a broker, the feature application and the scorer')

  const models = new Map<number, Model>()
  void train(client, (model) => {
    models.set(model.version, model)
    const date = new Date(model.trainedUntil).toISOString().slice(0, 10)
    step(`published model ${model.version}, trained on the landings before ${date}`)
  })

  const predictions = new Map<number, Prediction>()
  const collect = async () => {
    const options = {
      from: 'earliest',
      valueDeserializer: serdes.json<Prediction>(),
    } as const
    for await (const { value } of client.consume(topics.predictions, options)) {
      if (value !== null) predictions.set(value.id, value)
    }
  }
  void collect()

  // Three months pass in seconds. A day starts only when the previous one is scored, so that the
  // trainer cannot get ahead of the scorer.
  const producer = client.producer({ valueSerializer: serdes.json<FlightEvent>() })
  const days = Map.groupBy(toEvents(flights), ({ time }) => Math.floor(time / dayMs))
  let departures = 0
  for (const events of days.values()) {
    await producer.sendAll(
      events.map((value) => ({ topic: topics.events, key: value.origin, value })),
    )
    departures += events.filter(({ type }) => type === 'departed').length
    await waitFor('the predictions of a day', () => predictions.size >= departures)
  }
  step(`replayed ${days.size} days\n`)

  verifyRun({ flights, predictions, models })
  printQuality({ flights, predictions, models })
})
