import { connect } from '@naru/client'
import { loadFlights } from '@naru/demo/flights'
import { startCluster } from '@naru/testing'
import { runExample, step, untilExit, waitFor } from '../support/example.ts'
import { mirrorRegion, NationalView } from './headquarters.ts'
import { openRegion } from './region.ts'
import { verifyView } from './verify.ts'

const westernStates = new Set('AK AZ CA CO HI ID MT NM NV OR TX UT WA WY'.split(' '))

await runExample(async () => {
  const { flights, airports } = await loadFlights()
  const western = new Set(
    airports.flatMap(({ iata, state }) => (westernStates.has(state) ? iata : [])),
  )
  const westFlights = flights.filter(({ origin }) => western.has(origin))
  const eastFlights = flights.filter(({ origin }) => !western.has(origin))

  const start = () => untilExit(startCluster())
  const [westCluster, eastCluster, aggregate] = await Promise.all([start(), start(), start()])
  const worker = await aggregate.startService('mirror')
  const west = await openRegion(westCluster.bootstrap)
  const east = await openRegion(eastCluster.bootstrap)
  await mirrorRegion(worker.url, 'west', westCluster.bootstrap)
  await mirrorRegion(worker.url, 'east', eastCluster.bootstrap)
  step('started 3 clusters, and a mirror from each region to the aggregate')

  const view = new NationalView()
  void view.run(await connect(aggregate.bootstrap))
  const received = (region: string, count: number) =>
    waitFor(region, () => (view.counts.get(`${region}.departures`) ?? 0) >= count)

  await west.record(westFlights.slice(0, 2000))
  await received('west', 2000)
  await west.record(westFlights.slice(2000, 5000))
  await westCluster.kill(1)
  step('killed the western cluster after 5000 flights')

  await east.record(eastFlights)
  await received('east', eastFlights.length)
  step(`the aggregate received ${eastFlights.length} eastern flights during the outage`)

  await westCluster.restart(1)
  await west.record(westFlights.slice(5000))
  await received('west', westFlights.length)
  step(`restarted the western cluster; the aggregate has its ${westFlights.length} flights\n`)

  verifyView(view, flights)
})
