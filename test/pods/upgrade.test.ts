// A release of an earlier commit's chart and image is upgraded, and gets dedicated controllers.
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'vitest'
import { commandsOf } from '../support/guide-examples.ts'
import { run } from '../support/run.ts'
import { root } from '../support/sources.ts'
import { baselineCommit, hasGitHistory } from '../upgrades/installed-commit.ts'
import { image, imageValues, previousImage } from './context.ts'
import { type Release, useRelease } from './release.ts'

const guide = 'docs/guides/KUBERNETES.md'

async function installPrevious(release: Release): Promise<void> {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'naru-chart-'))
  const chart = join(directory.path, 'naru.tgz')
  const tree = `${baselineCommit}:deploy/helm`
  await run('git', ['-C', root, 'archive', '--format=tar.gz', `--output=${chart}`, tree, 'naru'])
  await release.install({ chart, image: previousImage })
}

function missing(): string | undefined {
  if (!hasGitHistory) return `the Git history does not reach commit ${baselineCommit}`
  return previousImage
    ? undefined
    : `NARU_POD_PREVIOUS_IMAGE does not name ${baselineCommit}'s image`
}

const { release, scenario } = useRelease('upgrade', installPrevious, missing())
const { client, namespace } = release
const [upgrade, waitForRollout, finalize] = commandsOf(guide, 'Upgrading')

async function expectImage(reference: string): Promise<void> {
  const { repository, tag } = imageValues(reference)
  const images = (await release.pods()).map(({ spec }) => spec.containers[0]?.image)
  expect(images).toEqual(Array(3).fill(`${repository}:${tag}`))
}

async function rollOut(): Promise<void> {
  const { repository, tag } = imageValues(image)
  // An abbreviated commit may consist of digits, which `--set` would turn into a number.
  const replacements = { 'registry.example.com/naru': repository, '=0.2.0': `=${tag}` }
  await release.follow(upgrade, { ...replacements, '--set ': '--set-string ' })
  await release.follow(waitForRollout)
  await expectImage(image)
}

scenario(`a rolling upgrade replaces the chart and the image of commit ${baselineCommit}`, rollOut)

scenario('the upgrade can be rolled back', async () => {
  await namespace.helm(['rollback', 'naru'])
  await release.waitForPods()
  await expectImage(previousImage)
})

scenario('the upgrade can be repeated and finalized', async () => {
  const outdatedFeatures = async () => {
    const features = await client.items<{ level: number; maxSupported: number }>('cluster features')
    return features.filter(({ level, maxSupported }) => level < maxSupported)
  }
  await rollOut()
  expect(await outdatedFeatures()).not.toEqual([])
  await release.follow(finalize)
  expect(await outdatedFeatures()).toEqual([])
})

scenario('the votes move to dedicated controllers', async () => {
  for (const command of commandsOf('docs/reference/HELM-CHART.md', 'Moving an existing release')) {
    await release.follow(command)
    await release.waitForPods()
  }
  expect(await release.voters()).toEqual([9000, 9001, 9002])
})

scenario('the votes move back to the brokers', async () => {
  await release.set('quorum=brokers')
  await release.waitForPods()
  await client.naru('quorum move 0 1 2 --yes')
  await release.set('controllers.replicas=0')
  await release.waitForOnly('naru-0', 'naru-1', 'naru-2')
  expect(await release.voters()).toEqual([0, 1, 2])
})
