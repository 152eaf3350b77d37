/**
 * Lazily loads the codecs that Node does not provide. Each costs 3 MB and extra threads, and most
 * brokers use at most one. A dynamic import would make decompression asynchronous, hence
 * `createRequire`.
 */
import { createRequire } from 'node:module'

const load = createRequire(import.meta.url)
let loadedSnappy: typeof import('snappy') | undefined
let loadedLz4: typeof import('lz4-napi') | undefined

export function snappy(): typeof import('snappy') {
  loadedSnappy ??= load('snappy') as typeof import('snappy')
  return loadedSnappy
}

export function lz4(): typeof import('lz4-napi') {
  loadedLz4 ??= load('lz4-napi') as typeof import('lz4-napi')
  return loadedLz4
}
