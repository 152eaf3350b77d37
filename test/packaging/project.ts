import { spawn } from 'node:child_process'
import { once } from 'node:events'
import * as fs from 'node:fs'
import { delimiter, dirname, join } from 'node:path'
import { text } from 'node:stream/consumers'
import { expect } from 'vitest'
import { newcomerEnvironment } from '../readme/fresh-clone.ts'

export const env = {
  ...newcomerEnvironment(),
  npm_config_prefer_offline: 'true',
  npm_config_audit: 'false',
  npm_config_update_notifier: 'false',
  PATH: [dirname(process.execPath), newcomerEnvironment()['PATH']].join(delimiter),
}

/** A user's npm project. */
export class Project {
  readonly path: string

  constructor(path: string) {
    this.path = path
    fs.mkdirSync(path)
  }

  files(pattern: string): string[] {
    return fs.globSync(pattern, { cwd: this.path })
  }

  read(file: string): string {
    return fs.readFileSync(join(this.path, file), 'utf8')
  }

  write(file: string, content: string): void {
    fs.writeFileSync(join(this.path, file), content)
  }

  /** Copies a user's program from consumer/. */
  copy(file: string): void {
    fs.copyFileSync(join(import.meta.dirname, 'consumer', file), join(this.path, file))
  }

  /** Fails if a tarball needs an `@naru` package that is neither installed nor given. */
  async install(tarballs: readonly string[]): Promise<void> {
    if (this.files('package.json').length === 0) this.write('package.json', '{ "type": "module" }')
    this.write('.npmrc', '@naru:registry=unpublished\n')
    const flags = ['--ignore-scripts']
    await this.run('npm', ['install', ...flags, ...tarballs])
  }

  /** Shows that the imports of lazily loaded modules resolve too. Skips the programs. */
  async importEveryModule(): Promise<void> {
    const modules = this.files('node_modules/@naru/*/{.,*}/src/**/*.js').filter(
      (file) => !/\/main\.js$/.test(file),
    )
    expect(modules.length).toBeGreaterThan(0)
    this.write('all.js', modules.map((file) => `import './${file}'\n`).join(''))
    await this.run('node', ['all.js'])
  }

  /** Returns the program's output, after checking its exit status. */
  async run(
    program: string,
    args: readonly string[],
    { cwd = this.path, status = 0 } = {},
  ): Promise<string> {
    const child = spawn(program, args, { cwd, env, stdio: 'pipe', timeout: 900_000 })
    child.stdin.end()
    const [stdout, stderr, [code]] = await Promise.all([
      text(child.stdout),
      text(child.stderr),
      once(child, 'close'),
    ])
    expect(code, `${program} ${args.join(' ')}\n${stdout}${stderr}`).toBe(status)
    return stdout + stderr
  }
}
