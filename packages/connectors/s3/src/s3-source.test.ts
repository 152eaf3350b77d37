import { unknownKeys } from '@naru/connect-api/internal'
import { expect, it } from 'vitest'
import { s3Source } from './s3-source.ts'

it("accepts the sink's schema.compatibility", () => {
  expect(unknownKeys(s3Source.keys, ['schema.compatibility'])).toEqual([])
})
