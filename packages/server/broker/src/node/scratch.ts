import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

/** In a container, the data directory may be the only writable one. */
export async function createScratch(fallback: string) {
  const createIn = (parent: string) => mkdtemp(join(parent, 'naru-scratch.'))
  const path = await createIn(tmpdir()).catch(() => createIn(fallback))
  return { path, [Symbol.asyncDispose]: () => rm(path, { recursive: true }) }
}
