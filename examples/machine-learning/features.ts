/** Computes the features of each departure, and labels them when the flight has landed. */
import { serdes } from '@naru/client'
import { StreamsBuilder, stores } from '@naru/streams'
import {
  dayMs,
  type FlightEvent,
  hourMs,
  type LabeledObservation,
  type Observation,
  topics,
} from './events.ts'

interface Landing {
  readonly time: number
  readonly delay: number
}

const keySerde = serdes.string
/** The latest landings of the flights from each airport. */
const landings = stores.keyValue('landings', { keySerde, valueSerde: serdes.json<Landing[]>() })
/** The features of the flights that are in the air, by flight. */
const airborne = stores.keyValue('airborne', { keySerde, valueSerde: serdes.json<number[]>() })
const maxLandings = 50

/** The hour (from 5 a.m.), the distance, and the origin's delays of late and in the long run. */
function featuresOf(time: number, distance: number, history: readonly Landing[]): number[] {
  const recent = history.filter((landing) => time - landing.time <= 6 * hourMs)
  const hour = ((time - 5 * hourMs) % dayMs) / hourMs
  return [hour, hour ** 2, distance, dampedMean(recent), dampedMean(history)]
}

/** The mean delay, which tends to 0 when there are few landings. */
function dampedMean(history: readonly Landing[]): number {
  return history.reduce((sum, { delay }) => sum + delay, 0) / (history.length + 2)
}

export function featureTopology() {
  const builder = new StreamsBuilder()
  builder
    .stream<string, FlightEvent>(topics.events)
    .processValues<Observation | LabeledObservation>(
      (context) => ({
        process(record) {
          const { key: origin, value: event } = record
          const { id, time } = event
          const history = context.getStore(landings).get(origin) ?? []
          const inFlight = context.getStore(airborne)
          if (event.type === 'departed') {
            const features = featuresOf(time, event.distance, history)
            inFlight.put(`${id}`, features)
            context.forward({ ...record, value: { id, time, features } })
            return
          }
          const { delay } = event
          context.getStore(landings).put(origin, [...history, { time, delay }].slice(-maxLandings))
          // Training uses the very features that were scored, not ones computed in hindsight.
          const features = inFlight.get(`${id}`)
          inFlight.delete(`${id}`)
          if (features !== null) context.forward({ ...record, value: { features, delay, time } })
        },
      }),
      { stores: [landings, airborne] },
    )
    .to((record) => ('delay' in record.value ? topics.training : topics.features))
  return builder.build()
}
