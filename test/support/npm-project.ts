import { run } from './run.ts'

/** Installs the locked dependencies of a project outside the workspace, unless they are there. */
export async function installProject(directory: string): Promise<void> {
  const flags = ['--no-save', '--ignore-scripts', '--no-audit', '--prefer-offline']
  await run('npm', ['install', '--prefix', directory, ...flags], { timeoutMs: 900_000 })
}
