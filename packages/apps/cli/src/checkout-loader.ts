/** Reduces the CPU time that `naru` spends on loading its TypeScript sources in a checkout. */
import { flushCompileCache, type ResolveFnOutput, registerHooks } from 'node:module'

const flushDelayMs = 1000

/**
 * Resolves the imports between the modules below the URL `workspaces` without file access, which
 * saves a third of the CPU time of a command. All are ES modules, none is a symbolic link, and all
 * see the same `@naru` packages. Node resolves every other import.
 *
 * Also saves the compile cache after each burst of imports. Node does so only at exit, so a server
 * that is killed would strip the types of its lazily loaded modules again at every start.
 */
export function registerCheckoutLoader(workspaces: string): void {
  const flushTimer = setTimeout(flushCompileCache, flushDelayMs).unref()
  const packages = new Map<string, ResolveFnOutput>()
  registerHooks({
    resolve(specifier, context, nextResolve) {
      flushTimer.refresh()
      const { parentURL } = context
      if (!parentURL?.startsWith(workspaces) || parentURL.includes('/node_modules/')) {
        return nextResolve(specifier, context)
      }
      if (specifier.startsWith('.') && specifier.endsWith('.ts')) {
        const url = new URL(specifier, parentURL).href
        return { url, format: 'module-typescript', shortCircuit: true }
      }
      if (!specifier.startsWith('@naru/')) return nextResolve(specifier, context)
      const resolved = packages.get(specifier) ?? nextResolve(specifier, context)
      packages.set(specifier, resolved)
      return { ...resolved, shortCircuit: true }
    },
  })
}
