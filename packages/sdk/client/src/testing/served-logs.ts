import { LogBroker, type RestorableLogs, SeededRandom, SimulatedClock } from '@naru/fakes'
import { Client } from '../client.ts'
import { Cluster } from '../cluster.ts'
import { resolveOptions } from '../connect.ts'

/** A client that reads `logs` in virtual time. */
export function serve(logs: RestorableLogs) {
  const [broker, clock] = [new LogBroker(logs), new SimulatedClock()]
  const options = resolveOptions([], { clock, random: new SeededRandom(1) })
  return { broker, clock, client: new Client(broker.attach(new Cluster(options))) }
}
