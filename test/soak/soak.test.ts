import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { SeededRandom } from '@naru/fakes'
import { components } from '@naru/simulator'
import { describe, expect, it } from 'vitest'
import { root } from '../support/sources.ts'
import { runUseCase } from '../support/use-case.ts'
import { formatCommand, scripts } from './command.ts'
import { soakTargets } from './targets.ts'

describe('targets', () => {
  const targets = soakTargets(new SeededRandom(1))
  const commands = targets.map((target) => target.command({ seed: 7, index: 0, seconds: 1 }))

  it('include every fuzz script and simulator component', () => {
    const fuzzers = Object.keys(scripts).filter((name) => name.startsWith('fuzz'))
    expect(commands.map(({ script }) => script)).toEqual(expect.arrayContaining(fuzzers))
    const simulated = commands.filter(({ script }) => script === 'simulate')
    expect(simulated.map(({ args }) => args[1])).toEqual([...components.keys()])
  })

  it('include the test files that take a seed, directly or through a helper', () => {
    expect(commands.map(formatCommand)).toEqual(
      expect.arrayContaining([
        'NARU_SEED=7 npx --no-install vitest run test/streams/differential.test.ts',
        'NARU_SEED=7 npx --no-install vitest run test/connectors/relational/mysql.test.ts',
      ]),
    )
  })

  it('have commands whose arguments survive a shell', () => {
    const args = ['--only', "an operator's removal; `$x`"]
    const line = formatCommand({ script: 'mutations', args })
    const output = execFileSync('sh', ['-c', `npm() { printf '%s\\n' "$@"; }; ${line}`])
    expect(String(output).trimEnd().split('\n')).toEqual(['run', 'mutations', '--', ...args])
  })
})

describe('npm run soak', () => {
  const script = join(root, 'test/soak/main.ts')

  it('prints the seed that reproduces a failure, continues, and exits with 1', async () => {
    const apply = join(root, 'packages/tools/simulator/src/mutations/apply.ts')
    // The seeds are fresh, so almost every seed must detect the mutation.
    const rule = 'recovery replays journaled batches into segments'
    const env = { NODE_OPTIONS: `--import=${apply}`, NARU_MUTATION: rule }
    const args = ['--minutes', '10', '--only', '^simulate log$']
    const { code, stdout } = await runUseCase(args, { script, env })
    expect(stdout).toMatch(/simulate log +3 runs in \d+ s, 3 FAILED/)
    const seeds = [...stdout.matchAll(/^ +violation in seed (\d+)/gm)].map(([, seed]) => seed)
    expect(new Set(seeds).size).toBe(3)
    const commands = seeds.map(
      (seed) => `  npm run simulate -- --component log --seed ${seed} --seeds 1`,
    )
    expect(stdout).toContain(['To reproduce:', ...commands].join('\n'))
    expect(code).toBe(1)
  })

  it('leaves nothing behind after Ctrl-C', async () => {
    const result = await runUseCase(['--only', '^fuzz broker$'], { script, interruptAt: '--seed' })
    expect(result, result.stdout).toMatchObject({ code: 130, leftovers: [] })
    expect(result.stdout).toContain('fuzz broker  not reached: interrupted')
  })
})
