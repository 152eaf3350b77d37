/** Libraries that are loaded on first use, because most processes need only one format. */
import { createRequire } from 'node:module'
import type { SchemaSource } from './types.ts'

const load = createRequire(import.meta.url)

export const loadProtobuf = (): typeof import('protobufjs') => load('protobufjs/minimal.js')
export const loadRe2 = (): typeof import('re2js') => load('re2js')

/**
 * Loads a format's libraries. Must precede work under a timeout: an interrupted module would stay
 * half initialized.
 */
export function preloadLibraries({ schemaType }: SchemaSource): void {
  if (schemaType === 'PROTOBUF') loadProtobuf()
  if (schemaType === 'JSON') loadRe2()
}
