// Large inputs must not freeze a page. Prints the longest time for which each page was blocked.
import { connect } from '@naru/client'
import { apis } from '@naru/protocol'
import { startCluster } from '@naru/testing'
import { expect, it } from 'vitest'
import { audit, openBrowser } from '../support/console/browser.ts'
import { flowNode, flowNodes } from '../support/console/flow.ts'
import { isExtended } from '../support/run-length.ts'
import { WireClient } from '../support/wire-client.ts'

const topicCount = isExtended ? 5000 : 1000

it(`renders one page of ${topicCount} topics, their flow, and the beginning of a 1 MB record`, async () => {
  await using cluster = await startCluster({ startupTimeoutMs: 120_000 })
  await using client = await connect(cluster.bootstrap, {
    retryTimeoutMs: 120_000,
    requestTimeoutMs: 120_000,
  })
  const { url } = await cluster.startService('console')
  await using browser = await openBrowser(url)
  const page = await browser.context.newPage()
  const see = (text: string) => page.getByText(text).first().waitFor()
  const names = Array.from({ length: topicCount }, (_, index) => `topic-${index}`)
  const last = names.at(-1)!
  await using wire = new WireClient(cluster.bootstrap, { requestTimeoutMs: 120_000 })
  for (let start = 0; start < names.length; start += 500) {
    const topics = names.slice(start, start + 500).map((name) => ({
      name,
      numPartitions: 1,
      replicationFactor: 1,
      assignments: [],
      configs: [],
    }))
    await wire.request(apis.createTopics, 5, { topics, timeoutMs: 120_000, validateOnly: false })
  }
  console.log(`Created ${names.length} topics`)
  await using producer = client.producer()
  const value = JSON.stringify(Array.from({ length: 77_000 }, (_, id) => ({ id: id + 10_000 })))
  await producer.send({ topic: last, value })
  await page.goto('/')
  await page.evaluate(`longest = 0
    new PerformanceObserver((list) => {
      for (const { duration } of list.getEntries()) longest = Math.max(longest, duration)
    }).observe({ type: 'longtask' })`)
  const report = async (view: string) =>
    console.log(
      `${view}: longest task above 50 ms: ${await page.evaluate('[longest, longest = 0][0]')} ms`,
    )

  await page.goto('/#/topics?q=topic-&sort=-Name')
  await see(`1–25 of ${topicCount.toLocaleString('en')}`)
  expect(await page.locator('tbody tr').count()).toBe(25)
  await report('topics')
  await page.getByRole('link', { name: last }).click()
  await page.getByRole('button', { name: 'Open record 0/0' }).click()
  await see('Only the beginning is shown')
  await report('record')
  await page.goto('/#/timeline')
  await see('topic created')
  await report('timeline')
  await page.goto(`/#/topics/${last}?tab=throughput`)
  // Beyond 2,000 topics, the console records only those that grow between two of its samples.
  const chart = page.getByRole('img', { name: new RegExp(`^Records per second: ${last} \\d`) })
  const isChartedAfterWrite = async () => {
    await producer.send({ topic: last, value: 'more' })
    return chart.isVisible()
  }
  await expect.poll(isChartedAfterWrite, { interval: 1000, timeout: 180_000 }).toBe(true)
  await page.goto('/#/?range=24h')
  await page.getByRole('img', { name: /^Records per second: Broker 1 \d/ }).waitFor()
  await report('overview')

  const consume = (groupId: string, topics: string[]) => {
    const position = { partition: 0, offset: 0n, leaderEpoch: -1, metadata: '' }
    return client.admin.groups.commit(
      groupId,
      topics.map((topic) => ({ topic, ...position })),
    )
  }
  await consume('archive', names.slice(0, 300))
  await Promise.all(names.slice(300, 400).map((name, index) => consume(`service-${index}`, [name])))
  await page.goto('/#/flow')
  await see('Showing 150 of 202 nodes')
  await see(`Not drawn: ${(topicCount - 400).toLocaleString('en')} unconnected topics`)
  await report('flow')
  const lastNode = page.locator('.flow-node > a').last()
  await lastNode.press('Shift+Tab')
  const isInFrame = `(() => {
    const { x, y } = document.activeElement.getBoundingClientRect()
    return document.elementFromPoint(x + 5, y + 5)?.closest('li') === document.activeElement.closest('li')
  })()`
  await expect.poll(() => page.evaluate(isInFrame), { timeout: 60_000 }).toBe(true)
  await page.keyboard.press('0')
  const places = () =>
    page.locator('.flow-node').evaluateAll((all) => all.map((node) => node.getAttribute('style')))
  const before = await places()
  await producer.send({ topic: names[0]!, value: 'new' })
  await page.locator('.flow-lag', { hasText: 'lag 1' }).waitFor()
  expect(await places()).toEqual(before)
  await page.getByRole('searchbox').fill('archive')
  await expect.poll(() => flowNodes(page), { timeout: 60_000 }).toEqual(['300 topics', 'archive'])
  await audit(page, 'flow-bundle')
  await flowNode(page, /^300 topics/).click()
  await see('Showing 150 of 301 nodes')
  await report('bundle')
  expect(browser.problems).toEqual([])
})
