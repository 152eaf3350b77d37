// Chromium against the page of a queue that a worker has created.
import { connect, RejectError } from '@naru/client'
import { webConsole } from '@naru/console'
import { startService } from '@naru/service-kit'
import { expect, it } from 'vitest'
import { BrokerProcess } from '../support/broker-process.ts'
import { audit, openBrowser } from '../support/console/browser.ts'
import { flowNode } from '../support/console/flow.ts'
import { suiteSettings } from '../support/shared-kafka.ts'

const poll = { timeout: 60_000, interval: 100 }

it('lists and redrives failed jobs, and pauses and resumes their queue', async () => {
  await using broker = await BrokerProcess.start(suiteSettings)
  await using client = await connect(broker.bootstrap)
  const config = { 'bootstrap.servers': broker.bootstrap, listeners: 'http://127.0.0.1:0' }
  await using service = await startService(webConsole(), { config })
  await using browser = await openBrowser(service.url)
  const { admin } = client
  await admin.createTopic('emails', { partitions: 1 })
  await client.producer().send({ topic: 'emails', key: 'ada', value: '{"to":"<b>ada</b>"}' })
  const done: string[] = []
  const handle = ({ offset, key }: { offset: bigint; key: Buffer | null }) => {
    if (offset === 0n) throw new RejectError('No such mailbox')
    done.push(String(key))
  }
  void client.queue('mailers').process('emails', handle, { onError() {} })
  await expect.poll(async () => (await admin.queues.failed('mailers')).jobs, poll).toHaveLength(1)
  const rate = { 'naru.share.max.records.per.second': '1.5' }
  await admin.configs.alter({ kind: 'group', name: 'mailers' }, rate)

  const page = await browser.context.newPage()
  const click = (name: string) => page.getByRole('button', { name, exact: true }).click()
  await page.goto('/#/queues/mailers?tab=failed')
  await page
    .getByRole('row', { name: /emails:0@0 1 .*No such mailbox ada .*<b>ada<\/b>/ })
    .waitFor()
  await click('Pause')
  await click('Pause deliveries')
  await page.getByText('This queue is paused').waitFor()
  await audit(page, 'queue-failed')
  await click('emails:0@0')
  await page.getByRole('row', { name: /naru.dlq.error .*queues.test.ts/ }).waitFor()
  await click('Close')
  await click('Redrive')
  await page.getByLabel('Jobs to send').selectOption('emails:0@0')
  const request = page.waitForRequest(/redrive$/)
  await click('Send them again')
  expect((await request).postDataJSON()).toMatchObject({ job: 'emails:0@0' })
  await page.getByText('1 job redriven.').waitFor()
  await page.getByText('No failed jobs wait').waitFor()
  await page.goto('/#/queues')
  await page.getByRole('row', { name: /mailers Paused Limit 90\/m/ }).waitFor()
  expect(done).toEqual([])

  await page.getByRole('link', { name: 'mailers' }).click()
  await page.getByRole('link', { name: 'Show flow' }).click()
  await flowNode(
    page,
    /^mailers Queue Paused/,
    /^From emails \(unfinished \d.*To dlq.mailers/,
  ).click()
  await click('Resume')
  await click('Resume deliveries')
  await expect.poll(() => done, poll).toEqual(['ada'])
  expect(browser.problems).toEqual([])
}, 240_000)

it('shows delayed jobs apart from the depth, and the jobs that were deleted unfinished', async () => {
  await using broker = await BrokerProcess.start(suiteSettings)
  await using client = await connect(broker.bootstrap)
  const config = { 'bootstrap.servers': broker.bootstrap, listeners: 'http://127.0.0.1:0' }
  await using service = await startService(webConsole(), { config })
  await using browser = await openBrowser(service.url)
  const { admin } = client
  const topic = 'emails'
  await admin.createTopic(topic, { partitions: 2 })
  await admin.configs.alter({ kind: 'group', name: 'mailers' }, { 'naru.share.defaults': 'queue' })
  await admin.queues.seek('mailers', { to: 'earliest', topics: [{ topic }] })
  const send = (partition: number, length: number, deliverAtMs?: number) =>
    client
      .producer()
      .sendAll(Array.from({ length }, () => ({ topic, partition, value: '', deliverAtMs })))
  await send(0, 3)
  await send(1, 2, Date.now() + 3_600_000)

  const page = await browser.context.newPage()
  const stats = () => page.locator('.stats').first().textContent()
  await page.goto('/#/queues/mailers')
  await expect.poll(stats, poll).toContain('Depth3Delayed2Age')
  expect(await page.getByText('deleted unfinished').count()).toBe(0)

  await send(0, 10_001)
  const dialog = await browser.context.newPage()
  const click = (name: string) => dialog.getByRole('button', { name, exact: true }).click()
  await dialog.goto(`/#/topics/${topic}?tab=partitions`)
  await click('Delete records')
  await dialog.locator('[name=partition]').selectOption('0')
  await dialog.getByLabel('Records to delete').selectOption('offset')
  await dialog.locator('[name=offset]').fill('3')
  await click('Preview')
  await dialog.getByText('queue mailers has unfinished jobs').waitFor()
  await dialog.getByLabel('Delete even the jobs').check()
  await click('Preview')
  await dialog.getByLabel('Type the name of the topic').fill(topic)
  await click('Delete 3 records')
  await dialog.getByRole('dialog').waitFor({ state: 'detached' })
  await dialog.close()
  await page.getByText('3 jobs deleted unfinished').waitFor()
  await expect.poll(stats, poll).toContain('Depth≤ 10,001Delayed≥ 2Age')
  await audit(page, 'queue-deleted')
  expect(browser.problems).toEqual([])
}, 240_000)
