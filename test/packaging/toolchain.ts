/** The runtimes, bundlers and test runner of the libraries' users, from npm. */
import * as fs from 'node:fs'
import { join } from 'node:path'
import { root } from '../../dev/release/workspaces.ts'
import { Project } from './project.ts'

const { platform, arch } = process

const dependencies = {
  bun: `npm:@oven/bun-${platform}-${arch === 'arm64' ? 'aarch64' : arch}@1.5.0`,
  esbuild: '0.28.2',
  jest: '30.5.2',
  'jest-environment-jsdom': '30.5.2',
  webpack: '5.114.6',
}

export type Runtime = 'node' | 'bun'

export class Toolchain extends Project {
  async installTools(): Promise<void> {
    this.write('package.json', JSON.stringify({ dependencies }))
    await this.install(['--no-bin-links'])
  }

  pathOf(file: string): string {
    return join(this.path, 'node_modules', file)
  }

  executableOf(runtime: Runtime): string {
    return runtime === 'bun' ? this.pathOf('bun/bin/bun') : process.execPath
  }

  /** The command that runs one file under Jest, without any flag for Node. */
  jest(file: string): string[] {
    const jest = this.pathOf('jest/bin/jest.js')
    return [process.execPath, jest, `--testMatch=<rootDir>/${file}`, '--no-watchman']
  }

  /** Bundles with the defaults for Node, and returns the script, which is outside `project`. */
  async bundle(bundler: keyof typeof builds, project: Project, entry: string): Promise<string> {
    const directory = fs.mkdtempSync(join(this.path, '../bundle-'))
    const library =
      bundler === 'rolldown' ? join(root, 'node_modules', bundler) : this.pathOf(bundler)
    const script = `const [library, entry, directory] = process.argv.slice(1)
      const bundler = require('node:module').createRequire(library)('${bundler}')
      ${builds[bundler]}`
    await project.run('node', ['-e', script, library, `./${entry}`, directory])
    return join(directory, 'main.js')
  }
}

const builds = {
  esbuild: `bundler.buildSync({ entryPoints: [entry], bundle: true, platform: 'node', outdir: directory })`,
  rolldown: `bundler.build({ input: entry, platform: 'node', output: { dir: directory } })`,
  webpack: `bundler({ entry, target: 'node', output: { path: directory } }, (error, stats) => {
    if (error || stats.hasErrors()) throw error ?? new Error(stats.toString('errors-only'))
  })`,
}
