import { parquetReadObjects } from 'hyparquet'
import { expect, it } from 'vitest'
import { ParquetFile } from './parquet-file.ts'

it('keeps 0 and -0 apart in columns that repeat their values', async () => {
  const repetition_type = 'REQUIRED'
  const file = new ParquetFile(
    [
      { name: 'table', num_children: 2 },
      { name: 'point', repetition_type, num_children: 1 },
      { name: 'x', repetition_type, type: 'FLOAT' },
      { name: 'y', repetition_type, type: 'DOUBLE' },
    ],
    'none',
  )
  const rows = Array.from({ length: 50 }, (_, index) => (index % 2 === 0 ? 0 : -0)).map((zero) => ({
    point: { x: zero },
    y: -zero,
  }))
  const bytes = new Uint8Array(Buffer.concat([file.writeRowGroup(rows), file.finish()]))
  expect(await parquetReadObjects({ file: bytes.buffer })).toEqual(rows)
})
