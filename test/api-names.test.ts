// The check that a name leaves the reports in api/ only with a step in the changelog.
import { execFileSync, spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { namesIn } from '../dev/api/names.ts'
import { root } from './support/sources.ts'

const report = (language: string, code: string) => `## API\n\n\`\`\`${language}\n${code}\n\`\`\`\n`

it.each([
  [
    'ts',
    `import { A } from 'a';
export class Client {
    consume(options?: {
        readonly onGap?: () => void;
    }): void;
    get(): void;
}
export type Event = {
    readonly type: 'reset';
} | {
    readonly offset: bigint;
};`,
    'Client Client.consume Client.consume.onGap Client.get Event Event.type Event.type.reset Event.offset',
  ],
  [
    'python',
    'class naru.Client(Base):\n    async def tail(\n        topic: str,\n        *,\n        type: int = 0\n    ) -> None',
    'naru.Client naru.Client.tail naru.Client.tail.topic naru.Client.tail.type',
  ],
  [
    'go',
    'const (\n\tFirst = 0\n)\ntype Config struct {\n\tTLS *tls.Config\n}\nfunc New() *Client\nfunc (c *Client) Close()',
    'First Config Config.TLS New Client.Close',
  ],
])('finds the names of a report in %s', (language, code, names) => {
  expect([...namesIn(report(language, code))].join(' ')).toBe(names)
})

it('fails from the loss of a name until "Upgrading" changes', () => {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'naru-api-'))
  const cwd = directory.path
  const identity = ['-c', 'user.name=test', '-c', 'user.email=test@example.com']
  const git = (...args: string[]) => execFileSync('git', [...identity, ...args], { cwd })
  const check = (names: string[], features: string, steps: string) => {
    const code = names.map((name) => `func ${name}()`).join('\n')
    writeFileSync(join(cwd, 'api/go.api.md'), report('go', code))
    writeFileSync(
      join(cwd, 'CHANGELOG.md'),
      `### Upgrading\n\n${steps}\n\n### New\n\n${features}\n`,
    )
    git('add', '--all')
    git('commit', '--quiet', '-m.')
    const { status, stderr } = spawnSync(process.execPath, [join(root, 'dev/api/check.ts')], {
      cwd,
    })
    return `${status} ${stderr}`
  }
  git('init', '--quiet')
  mkdirSync(join(cwd, 'api'))
  expect(check(['Old'], '', '')).toBe('0 ')
  expect(check(['Old', 'New'], 'New', '')).toBe('0 ')
  expect(check(['New'], 'Only New', '')).toMatch(/^1 .*\n {2}api\/go\.api\.md: Old\n$/)
  expect(check(['New'], 'Only New', 'Call New')).toBe('0 ')
})
