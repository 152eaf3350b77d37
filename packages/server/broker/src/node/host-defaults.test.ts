import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { parseProperties } from '@naru/model'
import { expect, it, onTestFinished } from 'vitest'
import { resolveHostConfig } from './host-config.ts'
import { rejectUnusedVolumes, selectLogDir } from './host-defaults.ts'

it('selects existing data, then a mounted volume, then the last candidate', () => {
  const root = mkdtempSync(`${tmpdir()}/naru-volumes-`)
  onTestFinished(() => rmSync(root, { recursive: true }))
  const [kafka, own] = [`${root}/kafka/data`, `${root}/data`]
  const select = (...mounts: string[]) => selectLogDir([kafka, own], ['/', ...mounts])
  expect(select()).toBe(own)
  expect(select(own, `${root}/kaf`)).toBe(own)
  expect(select(own, kafka)).toBe(kafka)
  expect(select(own, `${root}/kafka`)).toBe(kafka)
  mkdirSync(own)
  writeFileSync(`${own}/meta.properties`, '')
  expect(select(own, kafka)).toBe(own)
})

it('takes a mount at /tmp for no volume', () => {
  const candidates = ['/tmp/naru-no-such-logs', '/naru-no-such-data']
  expect(selectLogDir(candidates, ['/tmp'])).toBe(candidates[1])
  expect(selectLogDir(candidates, ['/tmp', '/tmp/naru-no-such-logs'])).toBe(candidates[0])
})

it("selects Kafka's data below the top of a volume, so that the startup rejects it", () => {
  const root = mkdtempSync(`${tmpdir()}/naru-volumes-`)
  onTestFinished(() => rmSync(root, { recursive: true }))
  mkdirSync(`${root}/kafka-logs-0f3a`)
  writeFileSync(`${root}/kafka-logs-0f3a/recovery-point-offset-checkpoint`, '')
  expect(selectLogDir([root, '/naru-no-such-data'], [root])).toBe(`${root}/kafka-logs-0f3a`)
})

it('selects its own data in a volume that was mounted at another path before', () => {
  const root = mkdtempSync(`${tmpdir()}/naru-volumes-`)
  onTestFinished(() => rmSync(root, { recursive: true }))
  for (const directory of ['old', 'old/shard1']) {
    mkdirSync(`${root}/${directory}`)
    writeFileSync(`${root}/${directory}/meta.properties`, '')
  }
  expect(selectLogDir([`${root}/data`, '/naru-no-such-data'], [root])).toBe(`${root}/old`)
})

it('rejects a volume at a candidate unless a directory of the broker is on it', async () => {
  const check = async (text: string, ...mounts: string[]) => {
    const settings = parseProperties(`naru.log.dir.candidates=/a/data,/b,/data\n${text}`, 'test')
    rejectUnusedVolumes(await resolveHostConfig(settings), ['/', '/data', ...mounts])
  }
  await check('log.dirs=/elsewhere', '/a/secrets')
  await check('log.dirs=/a/logs', '/a')
  await check('log.dirs=/a/data/1', '/a', '/a/data')
  await check('log.dirs=/a/data\nmetadata.log.dir=/b', '/a', '/b')
  await expect(check('log.dirs=/data', '/a')).rejects.toThrow('on the volume at /a, got /data')
  await expect(check('log.dirs=/a/logs', '/a', '/a/data')).rejects.toThrow('volume at /a/data')
  await expect(check('log.dirs=/a/data', '/a', '/b')).rejects.toThrow('volume at /b')
})

/** Returns the path of a new directory below a temporary one. */
function makeVolume(path: string, ...files: string[]): string {
  const root = mkdtempSync(`${tmpdir()}/volumes-`)
  onTestFinished(() => rmSync(root, { recursive: true }))
  mkdirSync(`${root}${path}/lost+found`, { recursive: true })
  for (const file of files) writeFileSync(`${root}${path}/${file}`, '')
  return root + path
}

async function checkVolume(volume: string, text: string): Promise<void> {
  const settings = parseProperties(text, 'test')
  rejectUnusedVolumes(await resolveHostConfig(settings), ['/', volume])
}

const own = '/naru-no-such-data'
const image = `naru.log.dir.candidates=${own}\nlog.dirs=/elsewhere`

it.each([
  '/mnt/kafka',
  '/kafka-data',
  '/data/kafka1',
  '/opt/kafka/data',
  '/var/kafka-logs',
  '/var/lib/kafka/data-2',
  '/var/lib/kraft-combined-logs',
  '/srv/redpanda/data',
  '/var/lib/naru',
])('uses or rejects an empty volume at %s', async (path) => {
  const volume = makeVolume(path)
  expect(selectLogDir([own], [own, volume])).toBe(volume)
  await expect(checkVolume(volume, image)).rejects.toThrow(`on the volume at ${volume}, got`)
  await checkVolume(volume, `${image}\nlog.dirs=${volume}/1`)
  await checkVolume(volume, `${image}\nnaru.remote.storage.url=file://${volume}`)
  // Outside an image, a host's other disks are none of the broker's business.
  await checkVolume(volume, 'log.dirs=/elsewhere')
  writeFileSync(`${volume}/meta.properties`, '')
  expect(selectLogDir([own], [own, volume])).toBe(volume)
})

it.each([
  ['/opt/kafka/logs'],
  ['/opt/kafka/secrets'],
  ['/var/lib/zookeeper/data'],
  ['/tmp/kafka-connect'],
  ['/mnt/kafka', 'create-topics.sh'],
])('ignores a volume at %s, which is for something else', async (path, ...files) => {
  const volume = makeVolume(path, ...files)
  expect(selectLogDir([own], [own, volume])).toBe(own)
  await checkVolume(volume, image)
})

it("does not advise moving data to a volume that holds another broker's", async () => {
  const volume = mkdtempSync(`${tmpdir()}/naru-volumes-`)
  onTestFinished(() => rmSync(volume, { recursive: true }))
  writeFileSync(`${volume}/meta.properties`, '')
  const text = `naru.log.dir.candidates=${volume},/data\nlog.dirs=/elsewhere`
  const config = await resolveHostConfig(parseProperties(text, 'test'))
  expect(() => rejectUnusedVolumes(config, [volume])).toThrow(
    expect.objectContaining({ hint: expect.stringContaining("already holds a broker's data") }),
  )
})

it('prefers log.dir to the candidates, unless one of them holds data', async () => {
  const root = mkdtempSync(`${tmpdir()}/naru-volumes-`)
  onTestFinished(() => rmSync(root, { recursive: true }))
  const settings = parseProperties('naru.log.dir.candidates=data\nlog.dir=own', 'test')
  expect((await resolveHostConfig(settings, root)).logDirs).toEqual([`${root}/own`])
  mkdirSync(`${root}/data`)
  writeFileSync(`${root}/data/meta.properties`, '')
  expect((await resolveHostConfig(settings, root)).logDirs).toEqual([`${root}/data`])
})

it('requires a log directory, and names the former default if that holds data', async () => {
  const root = mkdtempSync(`${tmpdir()}/naru-volumes-`)
  onTestFinished(() => rmSync(root, { recursive: true }))
  const resolve = (text: string) => resolveHostConfig(parseProperties(text, 'test'), root, { root })
  for (const text of ['', 'log.dirs=', 'log.dir=', 'metadata.log.dir=m', 'naru.shards=2'])
    await expect(resolve(text), text).rejects.toThrow('log.dirs must be set (')
  mkdirSync(`${root}/tmp/naru-logs`, { recursive: true })
  writeFileSync(`${root}/tmp/naru-logs/meta.properties`, '')
  await expect(resolve('')).rejects.toMatchObject({
    message: expect.stringContaining("former default /tmp/naru-logs holds a broker's data"),
    hint: expect.stringContaining('Set log.dirs=/tmp/naru-logs to keep that data'),
  })
  expect((await resolve('log.dirs=/tmp/naru-logs')).logDirs).toEqual(['/tmp/naru-logs'])
})
