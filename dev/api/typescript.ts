/** Summarizes the released declarations of each public entry point, with API Extractor. */
import { mkdirSync, readdirSync, readFileSync, symlinkSync } from 'node:fs'
import { dirname, join } from 'node:path'
import {
  CompilerState,
  Extractor,
  ExtractorConfig,
  ExtractorLogLevel,
} from '@microsoft/api-extractor'
import type { BuiltPackage } from '../release/build.ts'
import { publicSubpaths, root, unscoped } from '../release/workspaces.ts'

interface EntryPoint {
  readonly built: BuiltPackage
  /** Such as `connect-api.testing`. */
  readonly name: string
  readonly declarations: string
}

/** Returns the reports by their paths from the repository root. Writes to `staging`. */
export function apiReports(
  packages: readonly BuiltPackage[],
  staging: string,
): Map<string, string> {
  // Each package finds the others in `staging`, and third-party declarations in the checkout.
  mkdirSync(join(staging, 'node_modules/@naru'), { recursive: true })
  for (const name of readdirSync(join(root, 'node_modules')).filter((entry) => entry !== '@naru')) {
    symlinkSync(join(root, 'node_modules', name), join(staging, 'node_modules', name))
  }
  for (const { name, directory } of packages) {
    symlinkSync(directory, join(staging, 'node_modules', name))
  }
  const entryPoints = packages.flatMap(entryPointsOf)
  const additionalEntryPoints = entryPoints.map(({ declarations }) => declarations)
  let compilerState: CompilerState | undefined
  return new Map(
    entryPoints.map((entryPoint) => {
      const config = configOf(entryPoint, staging)
      compilerState ??= CompilerState.create(config, { additionalEntryPoints })
      const errors: string[] = []
      Extractor.invoke(config, {
        compilerState,
        localBuild: true,
        messageCallback: (message) => {
          message.handled = true
          if (message.logLevel === 'error') errors.push(message.formatMessageWithLocation(staging))
        },
      })
      if (errors.length > 0) throw new Error(errors.join('\n'))
      const file = `${entryPoint.name}.api.md`
      return [join('api', file), withoutComments(readFileSync(join(staging, file), 'utf8'))]
    }),
  )
}

function entryPointsOf(built: BuiltPackage): EntryPoint[] {
  const { exports } = JSON.parse(readFileSync(join(built.directory, 'package.json'), 'utf8'))
  return (built.main ? publicSubpaths(built.main) : []).map((subpath) => ({
    built,
    name: join(unscoped(built.name), subpath).replaceAll('/', '.'),
    declarations: join(built.directory, exports[subpath].types),
  }))
}

function configOf({ built, name, declarations }: EntryPoint, staging: string): ExtractorConfig {
  const compilerOptions = {
    module: 'nodenext',
    target: 'esnext',
    lib: ['esnext'],
    strict: true,
    types: ['node'],
    typeRoots: [join(root, 'node_modules/@types')],
  }
  return ExtractorConfig.prepare({
    configObjectFullPath: undefined,
    packageJsonFullPath: join(built.directory, 'package.json'),
    configObject: {
      projectFolder: dirname(declarations),
      mainEntryPointFilePath: declarations,
      // The types of these packages are public only through the libraries.
      bundledPackages: ['@naru/cli', '@naru/internal'],
      newlineKind: 'lf',
      compiler: { overrideTsconfig: { compilerOptions, files: [declarations] } },
      apiReport: {
        enabled: true,
        reportFileName: name,
        reportFolder: staging,
        reportTempFolder: staging,
        // A type that only appears in a signature is part of the API too.
        includeForgottenExports: true,
      },
      messages: { compilerMessageReporting: { default: { logLevel: ExtractorLogLevel.Error } } },
    },
  })
}

/** Drops markers such as `(undocumented)`, so that a new docstring is not an API change. */
function withoutComments(report: string): string {
  return report.replace(/^ *\/\/.*\n/gm, '').replace(/\n{3,}/g, '\n\n')
}
