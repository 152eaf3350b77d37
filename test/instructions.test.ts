// Naru is in no registry, so a package of its name there belongs to someone else.
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { root } from './support/sources.ts'

const downloads = [
  // With `--no` instead, npm would take the flags that follow the command's name for its own.
  /\b(npx|bunx|uvx|npm exec|dlx)\s+(--?(?!-|no-install)\S*\s+)*(@?naru|node|tsc|buf|vitest)\b/g,
  /\b(npm|pnpm|yarn|bun|pip[3x]?|uv|go) (i|install|add|get)( [^\s`#&|;]+)*? ['"]?(\S+@npm:)?@?naru(?![\w-])/g,
]
const downloadsIn = (text: string) => downloads.flatMap((pattern) => text.match(pattern) ?? [])

it.each([
  'npx naru dev',
  'npx --no naru --help',
  'npx -y @naru/cli',
  'npx\nnode hello.ts',
  'npm install --save-dev vitest @naru/testing',
  'yarn add kafkajs@npm:@naru/kafkajs',
  'pip install naru',
  'go get naru.dev/naru',
])('recognizes the instruction %j', (line) => {
  expect(downloadsIn(line)).toHaveLength(1)
})

it('no instruction can download a package that is not ours', () => {
  const entries = globSync(
    ['*', '{.ci,.github,clients,deploy,dev,docs,examples,packages,site,test}/**'],
    {
      cwd: root,
      withFileTypes: true,
      exclude: ({ name, parentPath }) =>
        name === 'node_modules' ||
        name === 'dist' ||
        join(parentPath, name).endsWith('site/generated'),
    },
  )
  const violations = entries
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => join(parentPath, name))
    .filter((path) => path !== import.meta.filename)
    .flatMap((path) => downloadsIn(readFileSync(path, 'utf8')).map((text) => `${path}: ${text}`))
  expect(violations).toEqual([])
})
