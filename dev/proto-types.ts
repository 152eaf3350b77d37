/**
 * Runs proto-loader-gen-types and merges its output, one file per message, into one module per
 * protobuf package. Only the strict ("output") message types are kept: in the permissive ones every
 * field is optional, so a misspelled field would compile.
 */
import { execFileSync } from 'node:child_process'
import { globSync, mkdtempDisposableSync, readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'

const root = fileURLToPath(new URL('..', import.meta.url))
const header = '// Generated from proto/ by `npm run docs`. Do not edit.'
const flags = ['--longs=String', '--enums=String', '--defaults', '--grpcLib=@grpc/grpc-js']

/** The module for each top-level protobuf namespace. */
const modules = ['admin', 'google', 'internal', 'v1']
const moduleOf = (name: string) => /^_?(?:naru[/_])?([a-z\d]+)/.exec(name)?.[1]

interface GeneratedFile {
  readonly path: string
  readonly text: string
}

/** Returns the content of the generated modules by repository path. */
export function protoTypes(): Record<string, string> {
  const files = runGenerator()
  const messages = modules.map((name) => {
    const sources = files.filter(({ path }) => moduleOf(path) === name)
    return toModule(
      name,
      sources.flatMap(({ text }) => [...enumsOf(text), ...messagesOf(text)]),
    )
  })
  return Object.fromEntries([...messages, toModule('services', servicesOf(files))])
}

function runGenerator(): GeneratedFile[] {
  using output = mkdtempDisposableSync(join(tmpdir(), 'naru-proto-'))
  const cwd = join(root, 'proto')
  const generator = join(root, 'node_modules/.bin/proto-loader-gen-types')
  const sources = globSync('**/*.proto', { cwd })
  execFileSync(generator, [...flags, '-I', '.', '-O', output.path, ...sources], { cwd })
  return globSync('*/**/*.ts', { cwd: output.path })
    .sort()
    .map((path) => ({ path, text: readFileSync(join(output.path, path), 'utf8') }))
}

function enumsOf(text: string): string[] {
  return [...text.matchAll(/^export const (\w+) = \{(.*?)^\}/gms)].map(([, name, body = '']) => {
    return [`export type ${name} =`, ...(body.match(/'\w+'/g) ?? [])].join('\n  | ')
  })
}

function messagesOf(text: string): string[] {
  const messages = text.match(/^export interface \w+__Output \{.*?^\}/gms) ?? []
  return messages.map((message) =>
    message.replace(/'(\w+)'(\??): \((.*)\)(\[\])?;/g, (_, name, optional, type, repeated) => {
      if (repeated) return `readonly ${name}: readonly ${type}[]`
      // An unset member of a oneof is absent, never null.
      if (optional) return `readonly ${name}?: ${type.replace(' | null', '')} | undefined`
      if (type.endsWith(' | null')) return `readonly ${name}?: ${type} | undefined`
      return `readonly ${name}: ${type}`
    }),
  )
}

function servicesOf(files: readonly GeneratedFile[]): string[] {
  const types: string[] = []
  const sources: string[] = []
  for (const { path, text } of files) {
    const methods = [...text.matchAll(/(\w+): grpc\.handle(\w+)Call<(\w+), (\w+)>/g)].map(
      ([, method, kind, request, response]) =>
        `    ${method}: { kind: '${kind}'; request: ${request}; response: ${response} }`,
    )
    if (methods.length === 0) continue
    const name = `${dirname(path).replaceAll('/', '.')}.${basename(path, '.ts')}`
    types.push(`  '${name}': {`, ...methods, '  }')
    sources.push(`  '${name}': '${/Original file: (.*)/.exec(text)?.[1]}',`)
  }
  return [
    ['export interface Services {', ...types, '}'].join('\n'),
    ['export const serviceFiles = {', ...sources, '}'].join('\n'),
  ]
}

/** Resolves the generator's qualified names, such as `_naru_v1_Record__Output`. */
function toModule(name: string, declarations: readonly string[]): [path: string, text: string] {
  const imports = new Set<string>()
  const body = declarations
    .join('\n\n')
    .replaceAll('__Output', '')
    .replace(/\b_[a-z\d_]+(?=[A-Z])/g, (prefix) => {
      const target = moduleOf(prefix)
      if (target === name) return ''
      imports.add(`import type * as ${target} from './${target}.ts'`)
      return `${target}.`
    })
  const text = [header, ...[...imports].sort(), '', body, ''].join('\n')
  return [`packages/common/proto/src/generated/${name}.ts`, text]
}
