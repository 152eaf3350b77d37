import type { RawConfig, SinkConnector } from '@naru/connect-api'
import { SinkDriver } from '@naru/connect-api/testing'
import { connectors } from '@naru/connector-hdfs'
import { systemRandom } from '@naru/platform'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { HdfsStore } from '../../packages/connectors/hdfs/src/hdfs-store.ts'
import { WebHdfs } from '../../packages/connectors/hdfs/src/web-hdfs.ts'
import { reservePorts } from '../support/reserved-ports.ts'
import { startHdfs } from './servers/hdfs.ts'
import { testStorageSink } from './storage-suite.ts'

const [hdfsSink] = connectors
const records = [0, 1, 2].map((value) => ({ value: { schema: null, value } }))

let server: Awaited<ReturnType<typeof startHdfs>>
let config: RawConfig

beforeAll(async () => {
  server = await startHdfs()
  config = { 'hdfs.url': `${server.url}/data`, 'hdfs.user': server.user }
})

afterAll(() => server?.[Symbol.asyncDispose]())

async function get(op: string, path: string): Promise<Response> {
  const encoded = path.split('/').map(encodeURIComponent).join('/')
  const response = await fetch(`${server.url}/webhdfs/v1/data/${encoded}?op=${op}`)
  if (!response.ok) throw new Error(`${op} ${path}: ${await response.text()}`)
  return response
}

const contents = new Map<number, Buffer>()

async function files(directory: string, found = new Map<string, Buffer>()) {
  const listing = (await (await get('LISTSTATUS', directory)).json()) as {
    FileStatuses: { FileStatus: { pathSuffix: string; type: string; fileId: number }[] }
  }
  for (const { pathSuffix, type, fileId } of listing.FileStatuses.FileStatus) {
    const path = `${directory}/${pathSuffix}`
    if (type === 'FILE') {
      if (!contents.has(fileId))
        contents.set(fileId, Buffer.from(await (await get('OPEN', path)).arrayBuffer()))
      found.set(path, contents.get(fileId)!)
    } else if (pathSuffix !== '_commits') await files(path, found)
  }
  return found
}

it('names files by their offset range, and skips a NameNode that is down', async () => {
  const [unused] = await reservePorts(1)
  await using sink = new SinkDriver(hdfsSink, {
    ...config,
    'hdfs.url': `webhdfs://127.0.0.1:${unused}/data,${config['hdfs.url']}`,
    'format.class': 'io.confluent.connect.hdfs.json.JsonFormat',
    'flush.size': '3',
  })
  await sink.put(records)
  expect([...(await files('topics'))]).toEqual([
    ['topics/test/partition=0/test+0+0000000000+0000000002.json', Buffer.from('0\n1\n2\n')],
  ])
})

it('explains that the user may not write', async () => {
  await using sink = new SinkDriver(hdfsSink, {
    ...config,
    'hdfs.user': 'guest',
    'flush.size': '1',
  })
  await expect(sink.put(records)).rejects.toMatchObject({
    name: 'ConnectError',
    message: expect.stringContaining('Permission denied: user=guest'),
    hint: expect.stringContaining('Grant hdfs.user write access'),
  })
})

it('rejects the RPC address of the NameNode', () => {
  const rpc = { 'hdfs.url': 'hdfs://namenode:8020', 'flush.size': '1' }
  expect(() => new SinkDriver(hdfsSink, rpc)).toThrow('webhdfs://namenode:9870')
})

function createStore(): HdfsStore {
  const urls = [new URL(`${server.url}/data`)]
  const authentication = { 'user.name': server.user }
  const { signal } = new AbortController()
  return new HdfsStore(new WebHdfs({ urls, authentication, signal }), systemRandom)
}

testStorageSink(() => ({
  store: createStore(),
  connector: hdfsSink as SinkConnector,
  config,
  files,
  server,
}))
