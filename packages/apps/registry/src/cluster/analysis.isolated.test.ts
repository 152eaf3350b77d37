import { createRequire } from 'node:module'
import { withTimeout } from '@naru/platform/isolation'
import { expect, it, vi } from 'vitest'
import { withAnalysis } from './analysis.ts'

vi.mock('@naru/platform/isolation', { spy: true })

it.each([
  ['PROTOBUF', 'message A {}', 'message B {}'],
  ['JSON', '{"properties":{"a":{}}}', '{"patternProperties":{"^a":{}}}'],
] as const)(
  'loads no module for %s where it could be interrupted',
  { timeout: 30_000 },
  async (schemaType, before, after) => {
    const loaded = () => Object.keys(createRequire(import.meta.url).cache)
    vi.mocked(withTimeout).mockImplementation((_activity, _timeoutMs, task) => {
      const modules = loaded()
      task()
      expect(loaded()).toEqual(modules)
    })
    expect.assertions(1)
    await withAnalysis({ run: vi.fn() }, new AbortController().signal, async (analyze) =>
      analyze('check', {
        config: { level: 'FULL' },
        source: { schemaType, schema: after },
        priorVersions: [{ schemaType, schema: before, version: 1 }],
      }),
    )
  },
)
