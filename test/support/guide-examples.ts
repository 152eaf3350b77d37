import { execFile } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect } from 'vitest'
import { root } from './sources.ts'

const naruAlias = `naru() { '${process.execPath}' '${root}/packages/apps/cli/bin/naru.js' "$@"; }`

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

/**
 * Runs the `$` lines of the first console blocks of a page, or of one of its `##` sections.
 * They must print exactly the rest.
 */
export async function runConsoleExamples(
  page: string,
  env: NodeJS.ProcessEnv & { readonly INIT_CWD: string },
  { maxBlocks = 1, section = '' } = {},
): Promise<void> {
  const whole = readFileSync(join(root, page), 'utf8')
  const text = section
    ? whole.split(/^## /m).find((part) => part.startsWith(`${section}\n`))
    : whole
  const blocks = text?.match(/(?<=^```console\n).*?(?=^```)/gms)
  const session = blocks?.slice(0, maxBlocks).join('') ?? ''
  const script = [naruAlias, ...(session.match(/(?<=^\$ ).*/gm) ?? ['false'])].join('\n')
  const { stdout } = await promisify(execFile)('/bin/sh', ['-ec', script], {
    env,
    cwd: env.INIT_CWD,
  })
  expect(stdout).toBe(session.replace(/^\$ .*\n/gm, ''))
}

/** The lines of the `sh` blocks in one section of a page, without its subsections. */
export function commandsOf(page: string, heading: string): string[] {
  const sections = readFileSync(join(root, page), 'utf8').split(/^##+ /m)
  const section = sections.find((text) => text.startsWith(`${heading}\n`))
  const blocks = section?.match(/(?<=^```sh\n).*?(?=\n```)/gms)
  if (!blocks) throw new Error(`${page} has no commands under the heading "${heading}"`)
  return blocks.flatMap((block) => block.split(/(?<!\\)\n/))
}

/** Runs commands of a page in a shell, with its `paths` replaced. Resolves with their output. */
export async function runCommands(
  commands: readonly string[],
  { paths = {}, env }: { paths?: Readonly<Record<string, string>>; env: NodeJS.ProcessEnv },
): Promise<string> {
  let script = [naruAlias, ...commands].join('\n')
  for (const [from, to] of Object.entries(paths)) script = script.replaceAll(from, to)
  const options = { env: { PATH: process.env['PATH'], ...env } }
  return (await promisify(execFile)('/bin/sh', ['-ec', script], options)).stdout
}
