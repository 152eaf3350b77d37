import type { Admin } from '@naru/client'
import { expect, it, vi } from 'vitest'
import { setCordon } from './decommission.ts'

it.each([
  { value: '/disks/b', warnings: [[expect.stringContaining('cordon of /disks/b')]] },
  { value: '*', warnings: [] },
  { value: '', warnings: [] },
])('warns only if it replaces a directory cordon: "$value"', async ({ value, warnings }) => {
  const warn = vi.fn()
  const admin = {
    cluster: { describe: async () => ({ brokers: [{ nodeId: 1, isFenced: false }] }) },
    configs: { describe: async () => [{ value }], alter: async () => {} },
  } as unknown as Admin
  await setCordon(admin, [1], { isOn: true, warn })
  expect(warn.mock.calls).toEqual(warnings)
})
