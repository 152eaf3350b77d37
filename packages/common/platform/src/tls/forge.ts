import { createRequire } from 'node:module'

/** Loaded on first use: only PKCS#12 stores and generated certificates need it. */
export function loadForge(): typeof import('node-forge') {
  return createRequire(import.meta.url)('node-forge')
}
