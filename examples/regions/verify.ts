/** Compares the national view with a batch computation over all flights. */
import type { Flight } from '@naru/demo/flights'
import { verify } from '../support/example.ts'
import type { NationalView } from './headquarters.ts'

export function verifyView(view: NationalView, flights: readonly Flight[]): void {
  const byOrigin = [...Map.groupBy(flights, ({ origin }) => origin)]
  verify(
    `each of ${flights.length} flights arrived once, in the order of its airport`,
    view.departures,
    new Map(byOrigin.map(([airport, group]) => [airport, group.map(({ id }) => id)])),
  )
  const byDestination = [...Map.groupBy(flights, ({ destination }) => destination)]
  verify(
    `the national arrivals of ${byDestination.length} airports are exact`,
    view.arrivals,
    new Map(byDestination.map(([airport, group]) => [airport, group.length])),
  )
}
