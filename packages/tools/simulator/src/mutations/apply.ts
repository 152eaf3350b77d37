/**
 * A `node --import` hook that applies the mutation named by NARU_MUTATION at module load time.
 * Files on disk are not modified.
 */
import { registerHooks } from 'node:module'
import { mutate } from './mutate.ts'
import { mutationNamed } from './mutations.ts'

const mutation = mutationNamed(process.env['NARU_MUTATION'] ?? '')

registerHooks({
  load(url, context, nextLoad) {
    const loaded = nextLoad(url, context)
    if (!url.endsWith(`/${mutation.file}`)) return loaded
    return { ...loaded, source: mutate(String(loaded.source), mutation) }
  },
})
