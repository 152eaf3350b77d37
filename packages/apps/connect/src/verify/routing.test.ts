import type { ConnectRecord, RawConfig } from '@naru/connect-api'
import { expect, it } from 'vitest'
import type { SinkPlan, SourcePlan } from '../config/planner.ts'
import { testPlanner } from '../testing/planner.ts'
import { Router } from './routing.ts'

const recordOf = (region: string): ConnectRecord => ({
  topic: 'db.orders',
  key: { schema: null, value: 1 },
  value: { schema: null, value: { region } },
})

/** The config of one transform. */
function transform(type: string, options: RawConfig = {}): RawConfig {
  const entries = Object.entries({ type, ...options })
  return {
    transforms: 't',
    ...Object.fromEntries(entries.map(([k, v]) => [`transforms.t.${k}`, v])),
  }
}

async function routeOf(source: RawConfig, sink: RawConfig) {
  const planner = testPlanner()
  const plans = await Promise.all([
    planner.plan({ name: 'a', 'connector.class': 'TestSource', ...source }),
    planner.plan({ name: 'b', 'connector.class': 'TestSink', 'topics.regex': 'db.*', ...sink }),
  ])
  const router = new Router(plans[0] as SourcePlan, plans[1] as SinkPlan, planner.plugins)
  return router.routeOf([recordOf('eu'), recordOf('eu')])
}

it('follows a table through the routers of both connectors', async () => {
  const rename = (regex: string, replacement: string) =>
    transform('RegexRouter', { regex, replacement })
  const route = await routeOf(rename('db.(.*)', 'db-$1'), rename('db-(.*)', '$1'))
  expect(route?.topic).toBe('db-orders')
  expect(route?.apply(recordOf('us'))).toMatchObject({
    topic: 'orders',
    originalTopic: 'db-orders',
  })
  expect(await routeOf(rename('db.(.*)', 'other-$1'), {})).toBeUndefined()
  expect(await routeOf({}, transform('Filter'))).toBeUndefined()
})

it("gives the samples different values for what describes a record's position", async () => {
  const route = await routeOf({}, transform('InsertField$Value', { 'offset.field': 'at' }))
  expect(route?.samples[0]?.value).not.toEqual(route?.samples[1]?.value)
})

it('names a transform whose result the row does not determine', async () => {
  await expect(routeOf({}, transform('TimestampRouter'))).rejects.toThrow(
    't (TimestampRouter) routes',
  )
  await expect(routeOf(transform('com.example.Sign'), {})).rejects.toThrow('t (Sign) may depend')
  const route = await routeOf({}, transform('ExtractTopic$Value', { field: 'region' }))
  expect(() => route?.apply(recordOf('us'))).toThrow('routes rows by their values')
})
