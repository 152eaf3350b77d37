import { execFile } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect } from 'vitest'
import { root } from './sources.ts'

/**
 * Runs every `$ curl` command of a page in order, and compares its output with the lines below it.
 * Whitespace is ignored, and `...` matches anything. `addresses` replaces the page's addresses.
 */
export async function runCurlExamples(
  page: string,
  addresses: Readonly<Record<string, string>>,
): Promise<void> {
  let text = readFileSync(join(root, page), 'utf8')
  for (const [from, to] of Object.entries(addresses)) text = text.replaceAll(from, to)
  const examples = [
    ...text.matchAll(/^\$ (curl (?:'[^']*'|\\\n|[^'\n])*)\n([\s\S]*?)(?=^\$ |^```)/gm),
  ]
  expect(examples.length).toBe(text.match(/^(\$ )?curl /gm)?.length)
  const stripWhitespace = (output: string) => output.replace(/\s/g, '')
  for (const [, command = '', expected = ''] of examples) {
    const { stdout } = await promisify(execFile)('sh', ['-c', command], {
      env: { ...process.env, no_proxy: '*' },
    })
    const pattern = stripWhitespace(expected).split('...').map(RegExp.escape).join('.*')
    expect(stripWhitespace(stdout), `${command}\n${stdout}`).toMatch(new RegExp(`^${pattern}$`))
  }
}

/** Runs the `$` lines of a page's first console blocks, which must print exactly the rest. */
export async function runConsoleExamples(
  page: string,
  env: NodeJS.ProcessEnv & { readonly INIT_CWD: string },
  { maxBlocks = 1 } = {},
): Promise<void> {
  const blocks = readFileSync(join(root, page), 'utf8').match(/(?<=^```console\n).*?(?=^```)/gms)
  const session = blocks?.slice(0, maxBlocks).join('') ?? ''
  const alias = `naru() { '${process.execPath}' '${root}/packages/apps/cli/bin/naru.js' "$@"; }`
  const script = [alias, ...(session.match(/(?<=^\$ ).*/gm) ?? ['false'])].join('\n')
  const { stdout } = await promisify(execFile)('/bin/sh', ['-ec', script], {
    env,
    cwd: env.INIT_CWD,
  })
  expect(stdout).toBe(session.replace(/^\$ .*\n/gm, ''))
}
