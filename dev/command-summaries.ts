import { loadAllCommands, summarize } from '@naru/cli-kit/program'
import { sections } from '../packages/apps/cli/src/program.ts'

export const summariesPath = 'packages/apps/cli/src/generated/summaries.ts'

/** The module from which `naru --help` lists the commands without loading them. */
export async function commandSummaries(): Promise<string> {
  const lines = (await loadAllCommands(Object.values(sections))).map(
    ([path, command]) => `  '${path}': ${JSON.stringify(summarize(command))},\n`,
  )
  const header =
    '// Generated from the declarations of the commands by `npm run docs`. Do not edit.'
  return `${header}\nexport const summaries = {\n${lines.join('')}}\n`
}
