import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { LogDirectoryError } from '@naru/log'
import type { BrokerImage } from '@naru/metadata'
import { nodeFileSystem } from '@naru/platform'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { type Directories, registeredDirectories } from './membership.ts'
import { writeSession } from './session-file.ts'

let path: string

beforeEach(() => {
  path = mkdtempSync(join(tmpdir(), 'naru-membership-'))
})

afterEach(() => rmSync(path, { recursive: true, force: true }))

/** The directories that `incarnationId` reports, given the registration in the metadata. */
function reportDirectories(
  directories: Directories,
  incarnationId = 'new',
  stored?: { brokerEpoch: bigint; incarnationId: string },
) {
  const registration = stored as BrokerImage | undefined
  const attempt = { bootId: 'boot', incarnationId, registered: registration }
  return registeredDirectories(nodeFileSystem, directories, attempt)
}

it('reports the current session state of each directory', async () => {
  const directories: Directories = new Map([['d', { path, offline: undefined }]])
  const unknown = { shutdownKind: 'unknown', brokerEpoch: -1n }
  expect(await reportDirectories(directories)).toEqual([{ directoryId: 'd', ...unknown }])
  const session = { brokerEpoch: 7n, bootId: 'boot', incarnationId: 'i', isClean: false }
  await writeSession(nodeFileSystem, path, session)
  const running = { shutdownKind: 'process-crash', brokerEpoch: 7n }
  expect(await reportDirectories(directories)).toEqual([{ directoryId: 'd', ...running }])
})

it('attributes a directory to the registration of a process that crashed right after registering', async () => {
  const directories: Directories = new Map([['d', { path, offline: undefined }]])
  const session = { brokerEpoch: 7n, bootId: 'boot', incarnationId: 'i', isClean: true }
  await writeSession(nodeFileSystem, path, session)
  await reportDirectories(directories, 'j')
  await reportDirectories(directories, 'k')
  const epochFor = async (incarnationId: string) => {
    const stored = { brokerEpoch: 9n, incarnationId }
    const [directory] = await reportDirectories(directories, 'now', stored)
    return directory?.brokerEpoch
  }
  expect(await epochFor('j')).toBe(9n)
  expect(await epochFor('k')).toBe(9n)
  // An earlier registration, or one from a process that did not use this directory.
  expect(await epochFor('i')).toBe(7n)
  expect(await epochFor('other')).toBe(7n)
  await writeSession(nodeFileSystem, path, { ...session, brokerEpoch: 9n, incarnationId: 'k' })
  const stored = { brokerEpoch: 10n, incarnationId: 'j' }
  expect(await reportDirectories(directories, 'now', stored)).toEqual([
    { directoryId: 'd', shutdownKind: 'clean', brokerEpoch: 9n },
  ])
})

it('reports an offline directory as unknown', async () => {
  await writeSession(nodeFileSystem, path, {
    brokerEpoch: 7n,
    bootId: 'boot',
    incarnationId: 'i',
    isClean: true,
  })
  const offline = new LogDirectoryError('LOG_DIRECTORY_OFFLINE', path, 'disk failure')
  expect(await reportDirectories(new Map([['d', { path, offline }]]))).toEqual([
    { directoryId: 'd', shutdownKind: 'unknown', brokerEpoch: -1n },
  ])
})
