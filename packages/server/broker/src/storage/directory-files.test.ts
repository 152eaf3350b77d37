import { expect, it } from 'vitest'
import { formatManifest, parseManifest } from './directory-files.ts'

const directories = [{ id: 'GEY-clPZ9BbwsCZeIV9CIw', path: '/data', isLogDir: true }]
const manifest = { version: 1, clusterId: 'ZfpUpHUH5-FltKnwdwfDFQ', directories }

it('never reads a directory list with a flipped bit as another list', () => {
  const intact = Buffer.from(formatManifest(manifest.clusterId, directories))
  expect(parseManifest(intact.toString())).toEqual(manifest)
  for (let bit = 0; bit < intact.length * 8; bit++) {
    const damaged = Buffer.from(intact)
    damaged.writeUInt8(intact.readUInt8(bit >> 3) ^ (1 << (bit & 7)), bit >> 3)
    expect(parseManifest(damaged.toString()) ?? manifest).toEqual(manifest)
  }
})

it("reads the baseline's directory list, which has no checksum", () => {
  expect(parseManifest(JSON.stringify(manifest))).toEqual(manifest)
})
