import type { Client } from '@naru/client'
import { expect, it, vi } from 'vitest'
import { serverCatalog } from './batch-catalog.ts'
import type { ServerConnection } from './server-connection.ts'

async function namesIn(topics: string[], kafkaClusterId: string, isDefault: boolean) {
  const listings = [{ streams: [{ name: 'S' }] }, { tables: [{ name: 'T' }] }]
  const connection = {
    json: async (path: string) =>
      path === '/info' ? { KsqlServerInfo: { kafkaClusterId } } : listings,
  } as unknown as ServerConnection
  const admin = {
    listTopics: async () => topics.map((name) => ({ name })),
    cluster: { describe: async () => ({ clusterId: 'ours' }) },
  }
  const catalog = serverCatalog(
    { connect: () => connection, isDefault, startChecks: true },
    { admin } as Client,
    undefined,
  )
  return (await catalog(new AbortController().signal)).map(({ name }) => name)
}

const commandTopic = ['_naru-sql.default_.commands']

it('asks the default server only if the cluster has a command topic', async () => {
  expect(await namesIn(['orders'], 'ours', true)).toEqual([])
  expect(await namesIn(commandTopic, 'ours', true)).toEqual(['S', 'T'])
})

it("does not use the definitions of another cluster's server", async () => {
  await expect(namesIn([], 'theirs', false)).rejects.toThrow('must use cluster ours')
  using stderr = vi.spyOn(process.stderr, 'write').mockReturnValue(true)
  expect(await namesIn(commandTopic, 'theirs', true)).toEqual([])
  expect(String(stderr.mock.calls)).toContain('names refer to topics')
})
