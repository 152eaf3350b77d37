// Part of `npm run check`. Fails if a report in api/ has lost a name since the last change to the
// section "Upgrading" of the changelog.
import { execFileSync } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { namesIn } from './names.ts'

const changelog = 'CHANGELOG.md'

const git = (...args: string[]): string => execFileSync('git', args, { encoding: 'utf8' })
const linesOf = (text: string): string[] => text.split('\n').filter((line) => line !== '')
const read = (path: string): string => (existsSync(path) ? readFileSync(path, 'utf8') : '')

function upgradingOf(text: string): string | undefined {
  return /^### Upgrading\n.*?(?=^#{1,3} |$(?!\n))/ms.exec(text)?.[0]
}

/** The commit that has given the section its text. Undefined if that is not committed yet. */
function lastUpgradingCommit(): string | undefined {
  const current = upgradingOf(read(changelog))
  let oldest: string | undefined
  for (const commit of linesOf(git('log', '--format=%H', '--', changelog))) {
    if (upgradingOf(git('show', `${commit}:${changelog}`)) !== current) break
    oldest = commit
  }
  return oldest
}

function namesLostSince(commit: string): string[] {
  return linesOf(git('ls-tree', '--name-only', commit, 'api/')).flatMap((path) => {
    const lost = namesIn(git('show', `${commit}:${path}`)).difference(namesIn(read(path)))
    return [...lost].map((name) => `${path}: ${name}`)
  })
}

// An archive of the sources has no history to compare with.
const commit = existsSync('.git') ? lastUpgradingCommit() : undefined
const lost = commit === undefined ? [] : namesLostSince(commit)
if (lost.length > 0) {
  console.error(`✗ "Upgrading" in ${changelog} must have a step for these lost names:`)
  console.error(lost.map((name) => `  ${name}`).join('\n'))
  process.exitCode = 1
}
