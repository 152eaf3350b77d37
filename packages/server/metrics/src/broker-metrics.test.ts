import type { MetadataRuntime } from '@naru/consensus'
import { SimulatedClock } from '@naru/fakes'
import { emptyImage } from '@naru/metadata'
import { kafkaErrors } from '@naru/model'
import { anonymous, type InterceptedRequest, RequestPipeline } from '@naru/pipeline'
import { expect, it } from 'vitest'
import { BrokerMetrics } from './broker-metrics.ts'

function setUp() {
  const clock = new SimulatedClock()
  const metrics = new BrokerMetrics({
    nodeId: 1,
    clock,
    maxSeries: 10,
    health: {
      readiness: () => ({ isHealthy: false, status: 'recovering', reasons: [] }),
      measurements: {
        disks: [{ directoryId: 'a', path: '/a', isFull: true, latencyMs: 3, stalledMs: 4_250 }],
        unreachablePeers: [2],
        warnings: [{ reason: 'disk-slow', directory: '/a' }],
      },
    },
    memory: { usedBytes: 7 },
    connections: () => [['a "quoted"\nname', 2]],
  })
  const pipeline = new RequestPipeline({ interceptors: [metrics.requests.interceptor] })
  const begin = (request: Partial<InterceptedRequest> = {}, isForwarded = false) =>
    pipeline.begin({
      protocol: 'kafka',
      api: 'Fetch',
      context: { principal: anonymous, clientId: '', clientAddress: '', listener: '', isForwarded },
      actions: () => [],
      ...request,
    })
  const scrape = async () => String(await metrics.scrape()).split('\n')
  return { clock, metrics, begin, scrape }
}

it('reports a broker that is still recovering', async () => {
  expect(await setUp().scrape()).toEqual(
    expect.arrayContaining([
      'naru_broker_ready 0',
      'naru_memory_pool_used_bytes 7',
      'naru_connections{listener="a \\"quoted\\"\\nname"} 2',
      '# TYPE naru_event_loop_delay_seconds histogram',
    ]),
  )
})

it('counts truncations by kind', async () => {
  const { metrics, scrape } = setUp()
  metrics.onTruncated('tail')
  const lines = await scrape()
  expect(lines).toContain('naru_log_truncations_total{kind="tail"} 1')
  expect(lines).toContain('naru_log_truncations_total{kind="reset"} 0')
})

it('reports what the broker has measured about its disks and links', async () => {
  expect(await setUp().scrape()).toEqual(
    expect.arrayContaining([
      'naru_log_dir_full{dir="/a"} 1',
      'naru_log_dir_probe_latency_seconds{dir="/a"} 0.003',
      'naru_log_dir_probe_stalled_seconds{dir="/a"} 4.25',
      'naru_unreachable_peers 1',
      'naru_demotion_warning{reason="disk-slow",dir="/a"} 1',
    ]),
  )
})

it('reports no active controller while it waits for a quorum', async () => {
  expect(await setUp().scrape()).toContain(
    'kafka_controller_kafkacontroller_activecontrollercount 0',
  )
})

it('reports the cluster from a controller that is still recovering', async () => {
  const { metrics, scrape } = setUp()
  const quorum = {
    controllerId: 1,
    controllerEpoch: 1,
    voterIds: [1],
    impairedVoters: [],
    lastIndex: 0n,
  }
  metrics.attachMetadata({ image: emptyImage(), ...quorum } as unknown as MetadataRuntime)
  expect(await scrape()).toEqual(
    expect.arrayContaining([
      'kafka_controller_kafkacontroller_activecontrollercount 1',
      'kafka_controller_kafkacontroller_offlinepartitionscount 0',
    ]),
  )
})

it('counts the status, duration, size and nested error codes of requests', async () => {
  const { clock, begin, scrape } = setUp()
  const exchange = begin({ requestBytes: 30 })
  await clock.drive(clock.sleep(20))
  const failed = { errorCode: kafkaErrors.OFFSET_OUT_OF_RANGE.code, records: Buffer.alloc(9) }
  const partitions = [failed, { errorCode: 0, records: null }, failed]
  exchange.complete('completed', 50, { errorCode: 0, responses: [{ partitions }] })
  begin({}, true).complete('failed')
  begin({ isStreamMessage: true }).complete('completed')
  const labels = 'protocol="kafka",api="Fetch"'
  expect(await scrape()).toEqual(
    expect.arrayContaining([
      `naru_requests_total{${labels},status="completed"} 1`,
      'naru_requests_total{protocol="forwarded",api="Fetch",status="failed"} 1',
      `naru_request_errors_total{${labels},error="OFFSET_OUT_OF_RANGE"} 2`,
      `naru_request_duration_seconds_bucket{${labels},le="0.01"} 0`,
      `naru_request_duration_seconds_bucket{${labels},le="0.025"} 1`,
      `naru_request_duration_seconds_bucket{${labels},le="+Inf"} 1`,
      `naru_request_duration_seconds_count{${labels}} 1`,
      `naru_request_bytes_total{${labels}} 30`,
      `naru_response_bytes_total{${labels}} 50`,
    ]),
  )
})

it('shares one scrape among the scrapers of one second', async () => {
  const { clock, metrics } = setUp()
  const [first, concurrent] = await Promise.all([metrics.scrape(), metrics.scrape()])
  expect(concurrent).toBe(first)
  expect(await metrics.scrape()).toBe(first)
  await clock.drive(clock.sleep(1_001))
  expect(await metrics.scrape()).not.toBe(first)
})
