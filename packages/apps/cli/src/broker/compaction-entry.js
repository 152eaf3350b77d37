// Loads `compaction-worker.ts` and caches the type-stripped source for later threads. Stripping
// types in every thread doubles its startup CPU time and can crash the process: see
// docs/internals/PITFALLS.md.
import { createHash, randomUUID } from 'node:crypto'
import { mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { registerHooks, stripTypeScriptTypes } from 'node:module'

const cache = new URL('../../../../../node_modules/.cache/threads/', import.meta.url)

function loadStripped(url) {
  const source = readFileSync(new URL(url), 'utf8')
  const file = new URL(createHash('sha256').update(source).digest('hex'), cache)
  try {
    return readFileSync(file, 'utf8')
  } catch {
    const code = stripTypeScriptTypes(source)
    writeCache(file, code)
    return code
  }
}

function writeCache(file, code) {
  const temporary = new URL(randomUUID(), cache)
  try {
    mkdirSync(cache, { recursive: true })
    writeFileSync(temporary, code, { flush: true })
    renameSync(temporary, file)
  } catch {
    // The cache is not writable, so each thread strips types itself.
  }
}

// Suppress the experimental warning for `stripTypeScriptTypes`.
process.removeAllListeners('warning')
registerHooks({
  load: (url, context, next) =>
    url.endsWith('.ts')
      ? { format: 'module', source: loadStripped(url), shortCircuit: true }
      : next(url, context),
})
await import('./compaction-worker.ts')
