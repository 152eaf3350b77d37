/** The Kubernetes cluster and the images that the pod tests use. */
import { spawnSync } from 'node:child_process'
import { isOnPath } from '../support/installed.ts'

export const image = process.env['NARU_POD_IMAGE'] ?? ''
export const previousImage = process.env['NARU_POD_PREVIOUS_IMAGE'] ?? ''

/**
 * Only `npm run test:pods` sets the context, so no other command installs into a developer's
 * cluster. Every call names it, so that switching the context during a run redirects none.
 */
export const context = process.env['NARU_POD_CONTEXT']

/** Why the pod tests cannot run, or undefined if they can. */
export function missingCluster(): string | undefined {
  if (context === undefined) return 'only `npm run test:pods` uses a Kubernetes cluster'
  const program = ['kubectl', 'helm'].find((name) => !isOnPath(name))
  if (program !== undefined) return `${program} is not installed`
  if (context === '') return 'kubectl has no current context'
  if (image === '') return 'NARU_POD_IMAGE does not name the image to test'
  const args = [`--context=${context}`, '--request-timeout=20s', 'version']
  const { status, stderr } = spawnSync('kubectl', args, { encoding: 'utf8' })
  return status === 0 ? undefined : `the context ${context} is unreachable: ${stderr.trim()}`
}

/** The chart's `image` values for a reference such as `localhost:5000/naru:0.1.0`. */
export function imageValues(reference: string): { repository: string; tag: string } {
  const [, repository = reference, tag = 'latest'] = /^(.+):([^:/]+)$/.exec(reference) ?? []
  return { repository, tag }
}
